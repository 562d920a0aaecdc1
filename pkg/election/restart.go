package election

import (
	"errors"
	"time"

	"github.com/podlease/podlease/internal/candidate"
)

// ErrRestart is wrapped by the error of [Candidate.Run] if the process must exit at once, so that
// its workload restarts. See [Restart].
var ErrRestart = errors.New("the workload must restart")

// Restart describes a workload that does not follow its role. It stops only at [Candidate.Stopped],
// or within the stop budget after this process has exited.
//
// When a term ends without that report, Run leaves the lease to expire, and returns [ErrRestart]:
// at once after a loss, and otherwise after the stop budget. There are three exceptions:
//
//   - The end of Run's context has its usual effect.
//   - After Drain or Retire, the candidate keeps its lease until that context ends, or until Resume.
//   - After Retire without a Config.GracePeriod, it releases the lease after the stop budget.
type Restart struct {
	// Orders are the last orders that Keep stored before the restart.
	Orders Orders
	// Keep stores the orders for the next process. It must not block, and may be nil.
	Keep func(Orders)
}

// Orders are the orders that survive a [Restart].
type Orders struct {
	// Paused is true between Pause and Resume.
	Paused bool
	// Rest is how long the candidate does not contend after a step-down. After a restart, this time
	// begins a TTL after Run, when the old lease has certainly expired.
	Rest time.Duration
}

// startEvent passes the orders from before a restart to the state machine.
func (c *Candidate) startEvent() candidate.Event {
	e := candidate.Event{Kind: candidate.Start}
	if r := c.cfg.Restart; r != nil {
		e.Orders = candidate.Orders(r.Orders)
		if rest := e.Orders.Rest; rest > 0 {
			e.Orders.Rest = max(rest, rest+c.opt.TTL) // the sum may overflow
		}
	}
	return e
}
