package forwardercmd

import (
	"strings"
	"testing"
)

func TestWrongFlagsAreNamedWithTheirValue(t *testing.T) {
	for _, wrong := range []string{
		"--port=mqtt", "--port=:4:5:6", "--port=mqtt:0:5:6", "--port=mqtt:4:5:65536", "--port=mqtt:4:5:6:7",
		"--port=http:4:5:6", "--port=mqtt:4:4:6", "--port=mqtt:2:5:6", "--port=mqtt:3:5:6", "--port=mqtt:4:5:1",
		"--pod-ip=0.0.0.0", "--pod-ip=fe80::1", "--pod-ip=pod", "--control-listen=8485",
		"--max-connections=0", "--max-connections=100001", "--max-wait=0s", "--max-wait=11m",
		"--shared-ports=mqtt", "--via-loopback=mqtt", "--pod-ips=pod", "--pod-ips=10.0.0.1,::",
	} {
		o, f := newOptions()
		err := o.parse(f, []string{"--port=http:1:2:3", wrong}, []string{"PODLEASE_POD_IP=10.0.0.1"})
		name, value, _ := strings.Cut(wrong, "=")
		if err == nil || !strings.Contains(err.Error(), name) || !strings.Contains(err.Error(), value) {
			t.Errorf("%s: error %v, want one with the flag and its value", wrong, err)
		}
	}
}

func TestThePortAndThePodIPAreRequired(t *testing.T) {
	for given, missing := range map[string]string{"--port=http:1:2:3": "--pod-ip", "--pod-ip=fd00::1": "--port"} {
		o, f := newOptions()
		if err := o.parse(f, []string{given}, nil); err == nil || !strings.Contains(err.Error(), missing) {
			t.Errorf("only %s: error %v, want one about %s", given, err, missing)
		}
	}
}
