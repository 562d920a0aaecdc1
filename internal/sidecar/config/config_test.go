package config

import (
	"os"
	"strings"
	"testing"
	"time"
)

// parseOptions parses the required flags and then args.
func parseOptions(t *testing.T, env []string, args ...string) (*Config, error) {
	t.Helper()
	return Parse(append([]string{"--lock=orders", "--redis=a:6379,b:6379,c:6379"}, args...), env)
}

func mustParse(t *testing.T, env []string, args ...string) *Config {
	t.Helper()
	o, err := parseOptions(t, env, args...)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestDefaultsFollowTheTTL(t *testing.T) {
	tests := map[string]struct {
		args                                 []string
		renew, stop, nodeTimeout, quarantine time.Duration
	}{
		"none given": {nil, 2 * time.Second, 2500 * time.Millisecond, 200 * time.Millisecond, 31 * time.Second},
		"shortest": {
			[]string{"--ttl=500ms"}, 100 * time.Millisecond, 125 * time.Millisecond, 50 * time.Millisecond, 31 * time.Second,
		},
		"long": {
			[]string{"--ttl=60s", "--quarantine=90s"}, 12 * time.Second, 15 * time.Second, 500 * time.Millisecond,
			90 * time.Second,
		},
		"switched off": {
			[]string{"--stop-budget=0s", "--quarantine=0s"}, 2 * time.Second, 0, 200 * time.Millisecond, 0,
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			l := mustParse(t, nil, tt.args...).Lease
			got := []time.Duration{l.RenewInterval, l.StopBudget, l.NodeTimeout, l.Quarantine}
			want := []time.Duration{tt.renew, tt.stop, tt.nodeTimeout, tt.quarantine}
			for i := range got {
				if got[i] != want[i] {
					t.Errorf("renew, stop, node timeout, quarantine: got %v, want %v", got, want)
				}
			}
		})
	}
}

func TestDefaults(t *testing.T) {
	o := mustParse(t, nil)
	got := []any{
		o.Lease.TTL, o.Lease.KeyPrefix, o.Listen, o.ControlListen, o.Publish, o.RoleLabel, o.Fencing,
		o.AppHealthFailures, o.AppHealthInterval, o.OnLoss, o.Priority, o.DrainTimeout, o.Logging.Level, o.Logging.Format,
		o.NativeSidecar, o.ReadinessGate, o.Redis.AllowUnfit, o.Lease.BareKey,
	}
	want := []any{
		10 * time.Second, "podlease:", ":8484", "127.0.0.1:8485", "none", "podlease.io/role", "redis",
		3, time.Second, "none", 0, 25 * time.Second, "info", "json",
		false, false, false, false,
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("default %d: got %v, want %v", i, got[i], want[i])
		}
	}
}

func TestFlagWinsOverEnvironment(t *testing.T) {
	env := []string{
		"PODLEASE_TTL=5s", "PODLEASE_STOP_BUDGET=1s", "PODLEASE_REDIS=x:1", "PODLEASE_KEY_PREFIX=",
		"PODLEASE_PORT=tcp://10.0.0.1:80", "PODLEASE_SERVICE_HOST=10.0.0.1", "PODLEASE_VERSION=1.2.3",
	}
	o := mustParse(t, env, "--ttl=6s")
	if o.Lease.TTL != 6*time.Second || o.Lease.StopBudget != time.Second {
		t.Errorf("ttl %v, stop budget %v, want 6s and 1s", o.Lease.TTL, o.Lease.StopBudget)
	}
	if len(o.Redis.Nodes) != 3 {
		t.Errorf("%d nodes, want only the 3 of the flag", len(o.Redis.Nodes))
	}
	if o.Lease.KeyPrefix != "podlease:" {
		t.Errorf("key prefix %q, want the default although the variable is empty", o.Lease.KeyPrefix)
	}
}

func TestEnvironmentVariablesSetFlags(t *testing.T) {
	o, err := Parse(nil, []string{
		"PODLEASE_LOCK=orders", "PODLEASE_REDIS=a:1, b:1,c:1", "PODLEASE_NATIVE_SIDECAR=true", "PODLEASE_PRIORITY=-5",
	})
	if err != nil {
		t.Fatal(err)
	}
	if o.Lease.Lock != "orders" || len(o.Redis.Nodes) != 3 || !o.NativeSidecar || o.Priority != -5 {
		t.Errorf("options %+v do not have the values of the variables", o)
	}
}

func TestRedisMayBeRepeated(t *testing.T) {
	args := []string{"--lock=a", "--redis=a:1", "--redis=rediss://user@B:2/3,unix:///run/redis.sock"}
	o, err := Parse(args, nil)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, n := range o.Redis.Nodes {
		names = append(names, n.Name)
	}
	if got, want := strings.Join(names, " "), "a:1 b:2/3 unix:///run/redis.sock"; got != want {
		t.Errorf("nodes %q, want %q", got, want)
	}
}

func TestWarnings(t *testing.T) {
	tests := map[string]struct {
		env  []string
		args []string
		want string
	}{
		"one node": {nil, []string{"--redis=d:1"}, "one Redis node"},
		"even": {
			nil, []string{"--redis=d:1,e:1"},
			"an even number of Redis nodes (2) tolerates no more failures than one node fewer: use 3 nodes",
		},
		"no quarantine":     {nil, []string{"--quarantine=0s"}, "quarantine is off"},
		"unknown Pod":       {[]string{"KUBERNETES_SERVICE_HOST=10.0.0.1"}, nil, "not published"},
		"negative, testing": {[]string{"PODLEASE_UNSAFE_TESTING=1"}, []string{"--stop-budget=-1s"}, "two candidates"},
		"no warning":        {nil, nil, ""},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			o, err := Parse(tt.args, append(tt.env, "PODLEASE_LOCK=orders", "PODLEASE_REDIS=a:1,b:1,c:1"))
			if err != nil {
				t.Fatal(err)
			}
			got := strings.Join(o.Warnings, "; ")
			if !strings.Contains(got, tt.want) || (tt.want == "") != (got == "") {
				t.Errorf("warnings %q, want %q", got, tt.want)
			}
		})
	}
}

func TestIdentity(t *testing.T) {
	pod := []string{"POD_NAME=orders-1", "POD_NAMESPACE=shop", "POD_UID=u-1"}
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	tests := map[string]struct {
		env  []string
		args []string
		want string
	}{
		"host name":            {nil, nil, host},
		"Pod":                  {pod, nil, "shop/orders-1"},
		"Pod of flags":         {pod, []string{"--pod-name=other"}, "shop/other"},
		"given":                {pod, []string{"--identity=me"}, "me"},
		"with a cluster":       {pod, []string{"--cluster-name=east"}, "east/shop/orders-1"},
		"given with a cluster": {nil, []string{"--identity=me", "--cluster-name=east"}, "east/me"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			if got := mustParse(t, tt.env, tt.args...).Identity.Name; got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestPublishAuto(t *testing.T) {
	pod := []string{"POD_NAME=orders-1", "POD_NAMESPACE=shop", "POD_UID=u-1"}
	tests := map[string]struct {
		env  []string
		want string
	}{
		"not in a Pod":      {pod, PublishNone},
		"in a Pod":          {append(pod, "KUBERNETES_SERVICE_HOST=10.0.0.1"), PublishKubernetes},
		"in an unknown Pod": {[]string{"KUBERNETES_SERVICE_HOST=10.0.0.1"}, PublishNone},
		"none in a Pod":     {append(pod, "KUBERNETES_SERVICE_HOST=10.0.0.1", "PODLEASE_PUBLISH=none"), PublishNone},
		"not in a Pod, set": {append(pod, "PODLEASE_PUBLISH=kubernetes"), PublishKubernetes},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			if got := mustParse(t, tt.env).Publish; got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestNegativeStopBudgetNeedsUnsafeTesting(t *testing.T) {
	for _, value := range []string{"", "0", "true"} {
		if _, err := parseOptions(t, []string{"PODLEASE_UNSAFE_TESTING=" + value}, "--stop-budget=-1s"); err == nil {
			t.Errorf("a negative stop budget was allowed with PODLEASE_UNSAFE_TESTING=%q", value)
		}
	}
	o := mustParse(t, []string{"PODLEASE_UNSAFE_TESTING=1"}, "--stop-budget=-1s")
	if o.Lease.StopBudget != -time.Second || !o.Lease.Unsafe {
		t.Errorf("stop budget %v, unsafe %v, want -1s and true", o.Lease.StopBudget, o.Lease.Unsafe)
	}
}

func TestPositivePriorityActsAsZero(t *testing.T) {
	o := mustParse(t, nil, "--priority=100")
	if o.Priority != 0 || len(o.Warnings) != 1 || !strings.Contains(o.Warnings[0], "priority 100 acts as 0") {
		t.Errorf("priority %d, warnings %q, want 0 and a warning", o.Priority, o.Warnings)
	}
}
