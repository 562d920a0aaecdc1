package sidecarclient_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
)

type server func(*http.Request) (*http.Response, error)

func (s server) RoundTrip(r *http.Request) (*http.Response, error) { return s(r) }

func (s server) client() sidecarclient.Client {
	return sidecarclient.Client{URL: "http://sidecar", HTTP: &http.Client{Transport: s}}
}

func replies(code int, body string) sidecarclient.Client {
	return server(func(*http.Request) (*http.Response, error) {
		return &http.Response{
			StatusCode: code, Header: http.Header{"Podlease-Stop-Budget": {"2.5s"}},
			Body: io.NopCloser(strings.NewReader(body)),
		}, nil
	}).client()
}

func TestLeadershipIgnoresFieldsOfLaterVersions(t *testing.T) {
	l, err := replies(200, `{"lock":"a","active":true,"fencingToken":7,"later":[1]}`).Leadership(t.Context())
	if err != nil || !l.Active || l.FencingToken != 7 || l.StopBudget != 2500*time.Millisecond {
		t.Errorf("got %+v, %v", l, err)
	}
}

func TestAWrongReplyIsNeverActive(t *testing.T) {
	for name, c := range map[string]sidecarclient.Client{
		"another program": replies(200, `{"active":true}`),
		"a wrong field":   replies(200, `{"lock":"a","active":true,"validForMs":"long"}`),
		"a proxy's error": replies(502, `{"lock":"a","active":true}`),
		"a huge reply":    replies(200, `{"active":true,"lock":"`+strings.Repeat("a", 1<<20)+`"}`),
	} {
		if l, err := c.Leadership(t.Context()); err == nil || l.Active || len(err.Error()) > 200 {
			t.Errorf("%s: active is %v, error %.300v: want a short error", name, l.Active, err)
		}
	}
}

func TestPostSeparatesARefusalFromOtherErrors(t *testing.T) {
	for code, refused := range map[int]bool{409: true, 500: false} {
		_, err := replies(code, `{"error":"no lease"}`).Post(t.Context(), "/v1/stopped")
		if err == nil || sidecarclient.Refused(err) != refused || !strings.HasSuffix(err.Error(), ": no lease") {
			t.Errorf("status %d: error %v, want the reason, and Refused = %v", code, err, refused)
		}
	}
}

func TestWatchEndsWhenTheHeartbeatsStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := server(func(r *http.Request) (*http.Response, error) {
			body, w := io.Pipe()
			context.AfterFunc(r.Context(), func() { w.CloseWithError(r.Context().Err()) })
			go func() {
				for _, text := range []string{`data: {"role":"active"}`, ": still here", `data: {"role":"standby"}`} {
					time.Sleep(10 * time.Second)
					_, _ = io.WriteString(w, text+"\n\n")
				}
			}()
			return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
		}).client()
		var roles []string
		start := time.Now()
		err := c.Watch(t.Context(), func(d sidecarclient.Document) { roles = append(roles, d.Role) })
		if err == nil || time.Since(start) != 45*time.Second || !slices.Equal(roles, []string{"active", "standby"}) {
			t.Errorf("roles %q, error %v after %v: want both roles, and an error after 45s", roles, err, time.Since(start))
		}
	})
}

func TestKeepOpenGivesUpOnASilentSidecar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := server(func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, context.Cause(r.Context())
		}).client()
		err := c.KeepOpen(t.Context(), "/v1/command", time.Second, func() { t.Error("connected") })
		if u, ok := errors.AsType[*url.Error](err); !ok || !u.Timeout() || strings.Contains(err.Error(), c.URL) {
			t.Errorf("error %v, want a timeout without the address", err)
		}
	})
}
