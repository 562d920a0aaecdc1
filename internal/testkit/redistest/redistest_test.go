package redistest_test

import (
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/testkit/redistest"
)

func set(t *testing.T, s *redistest.Server, key string) {
	t.Helper()
	if err := s.Client().Set(t.Context(), key, "v", time.Minute).Err(); err != nil {
		t.Fatal(err)
	}
}

func exists(t *testing.T, s *redistest.Server, key string) bool {
	t.Helper()
	n, err := s.Client().Exists(t.Context(), key).Result()
	if err != nil {
		t.Fatal(err)
	}
	return n == 1
}

func TestRestartKeepsOrLosesKeysOnTheSameAddress(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	addr := s.Addr()
	set(t, s, "a")
	s.Restart(false)
	if !exists(t, s, "a") {
		t.Error("the key is gone after Restart(false)")
	}
	s.Stop()
	s.Restart(false)
	if !exists(t, s, "a") {
		t.Error("the key is gone after Stop and Restart(false)")
	}
	s.Restart(true)
	if exists(t, s, "a") {
		t.Error("the key still exists after Restart(true)")
	}
	if s.Addr() != addr {
		t.Errorf("the address changed from %s to %s", addr, s.Addr())
	}
}

func TestKillEndsTheServerWithoutSaving(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	set(t, s, "a")
	s.Kill()
	if c, err := net.Dial("tcp", s.Addr()); err == nil {
		_ = c.Close()
		t.Fatal("the port still accepts connections after Kill")
	}
	s.Restart(false)
	if exists(t, s, "a") {
		t.Error("the key still exists after Kill, although the server writes nothing to disk")
	}
}

func TestFrozenServerAnswersOnlyAfterThaw(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	opt := s.AdminOptions()
	opt.MaxRetries, opt.ReadTimeout = -1, 50*time.Millisecond
	client := redis.NewClient(opt)
	defer client.Close()
	s.Freeze()
	var timeout net.Error
	if err := client.Ping(t.Context()).Err(); !errors.As(err, &timeout) || !timeout.Timeout() {
		t.Fatalf("PING to a frozen server: %v, want a timeout", err)
	}
	s.Thaw()
	if err := s.Client().Ping(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
}

func TestEachKindOfAddressWorks(t *testing.T) {
	t.Parallel()
	ca := redistest.NewCA(t)
	for name, tc := range map[string]struct {
		options []redistest.Option
		scheme  string
	}{
		"port":     {nil, "127.0.0.1:"},
		"socket":   {[]redistest.Option{redistest.WithUnixSocket()}, "unix:///"},
		"tls":      {[]redistest.Option{redistest.WithTLS(ca)}, "rediss://127.0.0.1:"},
		"mtls":     {[]redistest.Option{redistest.WithTLS(ca), redistest.WithConfig("tls-auth-clients yes")}, "rediss://"},
		"password": {[]redistest.Option{redistest.WithPassword("s3cret")}, "127.0.0.1:"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t, tc.options...)
			set(t, s, "a")
			if !strings.HasPrefix(s.URL(), tc.scheme) {
				t.Errorf("URL %s does not begin with %s", s.URL(), tc.scheme)
			}
		})
	}
}

func TestServerRefusesAClientWithoutItsCredentials(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		options []redistest.Option
		remove  func(*redis.Options)
	}{
		"password": {[]redistest.Option{redistest.WithPassword("s3cret")}, func(o *redis.Options) { o.Password = "" }},
		"mtls": {
			[]redistest.Option{redistest.WithTLS(redistest.NewCA(t)), redistest.WithConfig("tls-auth-clients yes")},
			func(o *redis.Options) { o.TLSConfig.Certificates = nil },
		},
	} {
		t.Run(name, func(t *testing.T) {
			options := redistest.Start(t, tc.options...).AdminOptions()
			tc.remove(options)
			client := redis.NewClient(options)
			defer client.Close()
			if client.Ping(t.Context()).Err() == nil {
				t.Error("the server answers, want a refusal")
			}
		})
	}
}

func TestUserHasOnlyItsRights(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, redistest.WithUser("app", "pw", "~app:* +@all"))
	opt := s.AdminOptions()
	opt.Username, opt.Password = "app", "pw"
	client := redis.NewClient(opt)
	defer client.Close()
	if err := client.Set(t.Context(), "app:a", 1, 0).Err(); err != nil {
		t.Error(err)
	}
	if err := client.Set(t.Context(), "b", 1, 0).Err(); !redis.HasErrorPrefix(err, "NOPERM") {
		t.Errorf("SET outside the rights: %v, want NOPERM", err)
	}
}
