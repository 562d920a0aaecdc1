package injection_test

import (
	"testing"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/pod/podview"
)

func TestOnlyALockThatIsNotSharedGetsTheClustersID(t *testing.T) {
	const id = "0ddba11f"
	for name, c := range map[string]struct {
		id, clusterName string
		lock            []string
		want            string
	}{
		"the chart's Redis":          {},
		"other servers":              {id: id, want: id},
		"only a name of the cluster": {id: id, clusterName: "west", want: id},
		"only a name of the lock":    {id: id, lock: []string{"lock", "shop/orders"}, want: id},
		"both names":                 {id: id, clusterName: "west", lock: []string{"lock", "shop/orders"}},
	} {
		s := settings()
		s.ClusterName = c.clusterName
		q := s.Quorums["default"]
		q.ClusterID = c.id
		s = s.WithQuorum("default", q)
		p := pod(c.lock...)
		for call := range 2 {
			p = injection.Inject(p, request, s).Pod
			if got := podview.ClusterID(p); got != c.want {
				t.Errorf("%s, call %d: the ID is %q, want %q", name, call+1, got, c.want)
			}
		}
	}
}
