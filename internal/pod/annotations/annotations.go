// Package annotations has the keys and values of podlease's annotations, labels and Pod conditions.
// It imports nothing, so every program can use it. Package podsettings reads and checks the values.
package annotations

// Prefix is the prefix of every key of podlease.
const Prefix = "podlease.io/"

// Keys that users write.
const (
	Mode          = Prefix + "mode"
	Inject        = Prefix + "inject"
	Standbys      = Prefix + "standbys"
	Lock          = Prefix + "lock"
	Quorum        = Prefix + "quorum"
	TTL           = Prefix + "ttl"
	RenewInterval = Prefix + "renew-interval"
	StopBudget    = Prefix + "stop-budget"
	NodeTimeout   = Prefix + "node-timeout"
	Priority      = Prefix + "priority"
	Fencing       = Prefix + "fencing"
	LogLevel      = Prefix + "log-level"
	AppHealth     = Prefix + "app-health"
	AppContainer  = Prefix + "app-container"
	Readiness     = Prefix + "readiness"
	OnLoss        = Prefix + "on-loss"
	OnDelete      = Prefix + "on-delete"
	OnIneligible  = Prefix + "on-ineligible"
	Command       = Prefix + "command"
	StopSignal    = Prefix + "stop-signal"
	Copy          = Prefix + "copy"
	Wait          = Prefix + "wait"
	RunID         = Prefix + "run-id"
	HTTPPort      = Prefix + "http-port"
	MeshBypass    = Prefix + "mesh-bypass"
	CPU           = Prefix + "cpu"
	Memory        = Prefix + "memory"
	Forward       = Prefix + "forward"
	ForwardWait   = Prefix + "forward-wait"
	ForwardCPU    = Prefix + "forward-cpu"
	ForwardMemory = Prefix + "forward-memory"
	StepDown      = Prefix + "step-down"
	Paused        = Prefix + "paused"
)

// Keys that podlease writes.
const (
	Injected     = Prefix + "injected"
	Status       = Prefix + "status"
	Role         = Prefix + "role"
	FencingToken = Prefix + "fencing-token"
	ActiveSince  = Prefix + "active-since"
	Lowered      = Prefix + "lowered"
	Reason       = Prefix + "reason"
	Unready      = Prefix + "unready"
	EarlyExit    = Prefix + "early-exit"

	PriorityLimit = Prefix + "priority-limit"
	SavedPriority = Prefix + "saved-priority"
	SavedPaused   = Prefix + "saved-paused"
	LockPaused    = Prefix + "lock-paused"
	Turn          = Prefix + "turn"
	Nudge         = Prefix + "nudge"
	AskedIn       = Prefix + "asked-in"
	Trial         = Prefix + "trial"
	WaitedFor     = Prefix + "waited-for"
	Relieve       = Prefix + "relieve"

	LockHash  = Prefix + "lock-hash"
	NodesHash = Prefix + "nodes-hash"
	SameAs    = Prefix + "same-as"
	Conflict  = Prefix + "conflict"
)

// TrialForSidecar is the part of the JSON in [Trial] that the sidecar reads. The controller writes
// it.
type TrialForSidecar struct {
	// CanFail says that an old Pod gets the role back if this Pod is unready.
	CanFail bool `json:"canFail,omitempty"`
}

// Spread is the annotation by which the chart lets the controller move the Pods of a Redis StatefulSet.
const Spread = Prefix + "spread"

// SharedLocks begins the names of locks that several namespaces share. No namespace has such a
// name.
const SharedLocks = "_shared/"

// StepDownFailed begins a value of [StepDown] if the app has failed, so that it gets only the stop
// budget. Any other value asks for a planned end.
const StepDownFailed = "failed/"

// StepDownCordon begins a value of [StepDown] if the Pod's machine is cordoned.
const StepDownCordon = "cordon/"

// ActiveCondition is the type of the Pod condition that the readiness gate uses.
const ActiveCondition = Prefix + "active"

// CommandWorks is the type of the Pod condition that holds back a rollout with on-loss: exec until
// the new revision's command has run.
const CommandWorks = Prefix + "command-works"

// Reasons of the condition CommandWorks after a failure.
const (
	CommandFailed   = "CommandFailed"
	CommandNotReady = "CommandNotReady"
	// TrialInterrupted means that the trial has ended too often by no fault of the command.
	TrialInterrupted = "TrialInterrupted"
)

// MachineSilent is the reason of the condition Ready if the controller has set it to false.
const MachineSilent = "MachineSilent"

// Reasons of ActiveCondition while the sidecar runs the readiness probe of a command.
const (
	AppReady    = "AppReady"
	AppNotReady = "AppNotReady"
)

// ProbePassed is the reason of ActiveCondition if only the kubelet runs the readiness probe of a
// command, and its last run in this term has passed.
const ProbePassed = "ProbePassed"

// Reasons of ActiveCondition on a standby, instead of "Standby".
const (
	WasUnready     = "WasUnready"     // the Pod has just stepped down, because its app was unready
	ContainerFails = "ContainerFails" // a probe that does not need the command fails
	HeldElsewhere  = "HeldElsewhere"  // the holder is not a Pod of this namespace and cluster
)

// Values that several packages use.
const (
	True  = "true"
	False = "false"
	Auto  = "auto"
	Off   = "off"
	None  = "none"

	AppHealthStrict = "strict"

	ModeWorker = "worker"
	ModeServer = "server"
	ModeAsk    = "ask"
	ModeCron   = "cron"

	ReadinessParticipating = "participating"
	ReadinessActive        = "active"
	ReadinessGate          = "gate"

	OnLossRestart = "restart"
	OnLossExit    = "exit"
	OnLossExec    = "exec"

	OnDeleteRetire   = "retire"
	OnDeleteStepDown = "step-down"
	OnDeleteDrain    = "drain"

	OnIneligibleExit = "exit"
	OnIneligibleWait = "wait"

	TurnFirst = "first"
	TurnLast  = "last"

	CopyStandby = "standby"
	CopyContend = "contend"

	WaitForever = "forever"

	RunIDSchedule = "schedule"

	FencingRedis      = "redis"
	FencingKubernetes = "kubernetes"

	RoleActive  = "active"
	RoleStandby = "standby"
)

// FollowsProbes reports whether the Pod's own probes decide with this value of [AppHealth].
func FollowsProbes(appHealth string) bool {
	return appHealth == "" || appHealth == Auto || appHealth == AppHealthStrict
}

// DeletionCost is the annotation by which Kubernetes chooses the Pods to delete when it scales down.
const DeletionCost = "controller.kubernetes.io/pod-deletion-cost"

// ActiveCost makes Kubernetes delete the active Pod last. It is the largest value, and no template
// sets it on all Pods. So if [DeletionCost] has it, a sidecar has written it.
const ActiveCost = "2147483647"
