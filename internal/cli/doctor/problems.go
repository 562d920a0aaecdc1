package doctor

// problem is the name of a problem, and the anchor of its section in docs/runbook.md. A test in
// test/docs looks for the section of each constant of this type.
type problem string

const (
	activePodUnready        problem = "active-pod-unready"
	certificateExpires      problem = "certificate-expires"
	defaultsRefusePods      problem = "defaults-refuse-pods"
	duplicateActiveLabel    problem = "duplicate-active-label"
	leaseNotObeyed          problem = "lease-not-obeyed"
	lockStillPaused         problem = "lock-still-paused"
	noActivePod             problem = "no-active-pod"
	noUsableStandby         problem = "no-usable-standby"
	nodeListsDiffer         problem = "node-lists-differ"
	notChecked              problem = "not-checked"
	peerPortClosed          problem = "peer-port-closed"
	redisNearlyFull         problem = "redis-nearly-full"
	redisNodeDown           problem = "redis-node-down"
	redisPodStranded        problem = "redis-pod-stranded"
	redisPodsShareNode      problem = "redis-pods-share-node"
	redisPodsShareZone      problem = "redis-pods-share-zone"
	redisPortClosed         problem = "redis-port-closed"
	redisQuorumLost         problem = "redis-quorum-lost"
	rightsMissing           problem = "rights-missing"
	roleKeepsMoving         problem = "role-moves-again-and-again"
	rolloutHangs            problem = "rollout-hangs"
	secretMissing           problem = "secret-missing"
	serviceHasNoEndpoint    problem = "service-has-no-endpoint"
	serviceSelectsNoPod     problem = "service-selects-no-pod"
	sidecarDoesNotAnswer    problem = "sidecar-does-not-answer"
	sidecarDoesNotRun       problem = "sidecar-does-not-run"
	sidecarMissing          problem = "sidecar-missing"
	standbysShareMachine    problem = "standbys-share-machine"
	strayPods               problem = "stray-pods"
	twoActivePods           problem = "two-active-pods"
	versionsDiffer          problem = "versions-differ"
	waitsForOldPod          problem = "waits-for-old-pod"
	webhookCallFailed       problem = "webhook-call-failed"
	webhookMissing          problem = "webhook-missing"
	webhookWithoutEndpoints problem = "webhook-without-endpoints"
	wrongRoleLabel          problem = "wrong-role-label"
)

// docs returns the address of the problem's section.
func (p problem) docs() string {
	return "https://github.com/podlease/podlease/blob/main/docs/runbook.md#" + string(p)
}
