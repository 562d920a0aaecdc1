package roles

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// slowClient needs 25 s for a patch of a status, as while a policy's webhook is down.
type slowClient struct{ client.Client }

type slowStatus struct{ client.SubResourceWriter }

func (slowClient) Status() client.SubResourceWriter { return slowStatus{} }

func (slowStatus) Patch(
	ctx context.Context, _ client.Object, _ client.Patch, _ ...client.SubResourcePatchOption,
) error {
	time.Sleep(25 * time.Second)
	return ctx.Err()
}

func TestPatchWaitsForASlowAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := patchPod(t.Context(), slowClient{}, podNamed("a"), change{}); err != nil {
			t.Errorf("got %v, want the patch to succeed", err)
		}
	})
}
