package leasetoken

import (
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/podlease/podlease/internal/testkit/stored"
)

// Under another name or annotation, the counter would start again.
func TestAStoredLeaseIsContinued(t *testing.T) {
	lease := stored.Object[leaseObject](t, "17816d3/lease.yaml")
	if got := LeaseName("shop/orders"); got != lease.Metadata.Name {
		t.Errorf("the name of the Lease is %q, want %q", got, lease.Metadata.Name)
	}
	synctest.Test(t, func(t *testing.T) { // its clock is behind the counter
		token, err := newSource(t, &fakeAPIServer{object: lease}).Next(t.Context())
		if want := "1799097223127812"; err != nil || strconv.FormatUint(token, 10) != want {
			t.Errorf("the next token is %d, want %s; error: %v", token, want, err)
		}
	})
}
