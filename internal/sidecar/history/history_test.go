package history

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/pkg/election"

	. "github.com/onsi/gomega"
)

// step is what the candidate "me" reports at one second. Its TTL is 10 s.
type step struct {
	second int64
	holder string
	why    cause.Cause    // its own term has ended
	notice bool           // a release notice has just arrived
	state  election.State // of a standby; empty for one that contends
}

func (step) Changed() <-chan struct{} { return nil }

func (s step) SinceRelease() time.Duration {
	if s.notice {
		return 0
	}
	return -1
}

func (s step) Leadership() election.Leadership {
	now := time.Unix(s.second, 0)
	l := election.Leadership{Holder: s.holder, AsOf: now, Since: now, Ending: election.Ending{Cause: s.why}}
	l.State = cmp.Or(s.state, election.StateContending)
	if s.holder == "me" && s.why == "" && s.state == "" {
		l.Role = election.Active
		l.State = election.StateActive
		l.Term = "term"
		l.ValidFor = 7 * time.Second
	}
	return l
}

func TestStories(t *testing.T) {
	holds := func(second int64, holder string) step { return step{second: second, holder: holder} }
	ends := func(second int64, why cause.Cause) step { return step{second: second, why: why} }
	sees := func(second int64, holder string, s election.State) step {
		return step{second: second, holder: holder, state: s}
	}
	for name, c := range map[string]struct {
		steps []step
		want  string
	}{
		"a late probe ends no term":        {[]step{holds(1, "a"), holds(30, ""), holds(31, "a")}, "a 1-"},
		"an outage may":                    {[]step{holds(1, "a"), holds(30, ""), holds(90, "a")}, "a 1-30 unknown, a 90-"},
		"a dead holder ended a TTL before": {[]step{holds(1, "a"), holds(30, "me")}, "a 1-20 expired, me 30-"},
		"only the next holder knows that":  {[]step{holds(1, "a"), holds(30, "b")}, "a 1-30 unknown, b 30-"},
		"a notice shows a release":         {[]step{holds(1, "a"), {30, "b", "", true, ""}}, "a 1-30 released, b 30-"},
		"a freeze ends with the lease":     {[]step{holds(1, "me"), ends(500, cause.Freeze)}, "me 1-8 freeze"},
		"a standby without its app gets no notice": {
			[]step{sees(1, "a", election.StateNoCommand), holds(29, "a"), holds(30, "me")}, "a 1-30 unknown, me 30-",
		},
		"nor does one that rests": {
			[]step{holds(1, "a"), sees(25, "a", election.StateSteppedDown), holds(30, "me")}, "a 1-30 unknown, me 30-",
		},
		"nor one that is cut off": {
			[]step{holds(1, "a"), sees(28, "", election.StateNoQuorum), holds(30, "me")}, "a 1-28 unknown, me 30-",
		},
		"a standby that yields acquires the lease late": {
			[]step{holds(1, "a"), holds(30, ""), holds(37, "me"), holds(38, "me")}, "a 1-20 expired, me 37-",
		},
		"a restarted sidecar waits for the lease of its dead process": {
			[]step{sees(5, "me", election.StateHeldByOther), holds(13, "me")}, "me 3-3 expired, me 13-",
		},
		"the keys of a lost lease are no new term": {
			[]step{holds(1, "me"), ends(5, cause.RedisQuorum), sees(6, "me", election.StateHeldByOther), holds(15, "me")},
			"me 1-5 redis-quorum, me 15-",
		},
		"a term is too short for Follow": {
			[]step{holds(1, "me"), ends(2, cause.Pause), ends(9, cause.AppFailed)}, "me 1-2 pause, me 9-9 app-failed",
		},
	} {
		h := New("me", 10*time.Second, time.Unix(0, 0))
		for _, s := range c.steps {
			if h.Note(s); s.why != "" {
				h.Ended(s)
			}
		}
		var got []string
		for _, term := range h.History().Terms {
			text := fmt.Sprintf("%s %d-", term.Holder, term.Start.Unix())
			if !term.End.IsZero() {
				text += fmt.Sprintf("%d %s", term.End.Unix(), term.Cause)
			}
			got = append(got, text)
		}
		NewWithT(t).Expect(strings.Join(got, ", ")).To(Equal(c.want), name)
		NewWithT(t).Expect(h.Expired()).To(BeEquivalentTo(strings.Count(c.want, "expired")), name)
	}
}

func TestTheListIsBoundedAndSaysWhereItBegins(t *testing.T) {
	g, h := NewWithT(t), New("me", 10*time.Second, time.Unix(0, 0))
	for n := range int64(1000) {
		h.Note(step{second: n, holder: fmt.Sprintf("%400d", n)})
	}
	g.Expect(h.History().Terms).To(HaveLen(100))
	g.Expect(h.History().Since.Unix()).To(BeEquivalentTo(900))
	reply, _ := json.Marshal(h.History())
	g.Expect(len(reply)).To(BeNumerically("<", 64<<10), "the limit of sidecarclient")
}
