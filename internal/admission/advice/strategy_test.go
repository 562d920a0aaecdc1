package advice_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

func TestEachGatedRolloutPointsToPodleaseWait(t *testing.T) {
	recreates := deployment(2, nil, "readiness", "gate")
	recreates.Spec.Strategy.Type = appsv1.RecreateDeploymentStrategyType
	const problem, remedy = "`kubectl rollout status` and `helm --wait` can time out", "use podlease wait"
	expectFinding(t, recreates, recent, problem, remedy)
	expectFinding(t, deployment(2, 1, "readiness", "gate"), recent, problem, remedy)
	expectFinding(t, parallelSet(2, "readiness", "active"), recent, problem, remedy)
}
