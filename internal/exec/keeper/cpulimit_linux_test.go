package keeper

import (
	"testing"
	"testing/fstest"
)

func TestACPULimitIsFoundInBothVersionsOfCgroups(t *testing.T) {
	const v1 = "3:cpuset:/other\n2:cpu,cpuacct:/kubepods/pod/app\n0::/\n"
	for name, tt := range map[string]struct {
		groups, file, quota string
		want                bool
	}{
		"a container in v2":         {"0::/\n", "cpu.max", "10000 100000\n", true},
		"the same without a limit":  {"0::/\n", "cpu.max", "max 100000\n", false},
		"a slice of systemd":        {"0::/app.slice/app.service\n", "app.slice/cpu.max", "50000 100000\n", true},
		"the limit of another unit": {"0::/app.slice/app.service\n", "other.slice/cpu.max", "50000 100000\n", false},
		"a container in v1":         {v1, "cpu/cpu.cfs_quota_us", "10000\n", true},
		"v1 without a limit":        {v1, "cpu/cpu.cfs_quota_us", "-1\n", false},
		"v1 on the machine":         {v1, "cpu/kubepods/pod/app/cpu.cfs_quota_us", "10000\n", true},
		"no cgroups":                {"", "cpu.max", "10000 100000\n", false},
	} {
		root := fstest.MapFS{
			"proc/self/cgroup": {Data: []byte(tt.groups)}, "sys/fs/cgroup/" + tt.file: {Data: []byte(tt.quota)},
		}
		if got := hasCPULimit(root); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}
