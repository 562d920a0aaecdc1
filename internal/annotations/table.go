package annotations

const durationPattern = `^([0-9]+(\.[0-9]+)?(ns|us|µs|ms|s|m|h))+$`

// table is the source of the validation, the documentation and the chart's schema.
var table = []Key{
	{
		Name: Inject, Author: User, Label: true, Default: "–",
		Meaning: "`\"true\"` injects the sidecar. You can also set it as a label. If either is `\"false\"`, " +
			"the Pod gets no sidecar.",
		Values: []string{True, False}, check: oneOf(True, False),
	},
	{
		Name: Lock, Author: User, Default: "`<namespace>/<workload>`",
		Meaning: "The lock's name.",
		Allowed: "1 to 200 of `A-Z a-z 0-9 . _ / -`, no `//`, no leading or trailing `/`; " +
			"begins with the Pod's namespace and `/`, or with `_shared/` if the chart sets `locks.crossNamespace`",
		check: checkLock,
	},
	{
		Name: Quorum, Author: User, Default: "`default`",
		Meaning: "The group of Redis nodes that grant the lease.",
		Allowed: "a name from the chart's `quorums`", check: checkName,
	},
	{
		Name: TTL, Author: User, Default: "the chart's, else `10s` (`15s` with `on-loss: restart`)", Flag: "ttl",
		Chart:   "ttl",
		Meaning: "How long a lease lasts without renewal.",
		Allowed: "whole milliseconds from `500ms` to `30s`, or to the chart's quarantine; at least 10 × node-timeout",
		Pattern: durationPattern,
		check:   checkTTL,
	},
	{
		Name: RenewInterval, Author: User, Default: "the chart's, else ttl/5", Flag: "renew-interval", Chart: "renewInterval",
		Meaning: "How often the holder renews the lease.",
		Allowed: "a duration above zero", Pattern: durationPattern, check: durationFrom(1),
	},
	{
		Name: StopBudget, Author: User, Default: "the chart's, else ttl/4 (`4s` with `on-loss: restart`)",
		Flag: "stop-budget", Chart: "stopBudget",
		Meaning: "The Pod stops being active this long before another Pod can acquire the lease.",
		Allowed: "a duration from `0s`; with `on-loss: restart` at least `3.5s`", Pattern: durationPattern,
		check: durationFrom(0),
	},
	{
		Name: NodeTimeout, Author: User, Default: "the chart's, else ttl/50, within 20 ms and 500 ms", Flag: "node-timeout",
		Chart:   "nodeTimeout",
		Meaning: "The time limit for one command at one Redis node.",
		Allowed: "a duration from `1ms`", Pattern: durationPattern, check: durationFrom(1),
	},
	{
		Name: Priority, Author: Live, Default: "the chart's, else `0`", Flag: "priority", Chart: "priority",
		Meaning: "A Pod with a lower priority contends later, by a part of the TTL. " +
			"A holder keeps its lease, whatever its priority is.",
		Allowed: "a whole number from `-100` to `0`; `1` to `100` are deprecated, and act as `0`",
		Pattern: `^(0|-[0-9]{1,3})$`, check: checkPriority,
	},
	{
		Name: Fencing, Author: User, Default: "the chart's, else `redis`", Flag: "fencing", Chart: "fencing",
		Meaning: "The source of fencing tokens: a counter on the Redis nodes, a counter in a Lease object, or none.",
		Values:  []string{FencingRedis, FencingKubernetes, Off}, check: oneOf(FencingRedis, FencingKubernetes, Off),
	},
	{
		Name: LogLevel, Author: User, Default: "the chart's, else `info`", Flag: "log-level", Chart: "logLevel",
		Meaning: "The log level of the sidecar.",
		Values:  []string{"debug", "info", "error"}, check: oneOf("debug", "info", "error"),
	},
	{
		Name: AppHealth, Author: User, Default: "`auto`",
		Meaning: "Where the sidecar checks the app's health.",
		Allowed: "`auto`, `off`, or an `http://`, `https://` or `tcp://` address on loopback with a port",
		check:   checkAppHealth,
	},
	{
		Name: AppContainer, Author: User,
		Default: "`kubectl.kubernetes.io/default-container`, else the first container that is not injected",
		Meaning: "The container to which `app-health` and `on-loss` apply.",
		Allowed: "the name of one of the Pod's containers", check: checkName,
	},
	{
		Name: Readiness, Author: User, Default: "`participating`",
		Meaning: "When the Pod is Ready, see below.",
		Values:  []string{ReadinessParticipating, ReadinessActive, ReadinessGate, None},
		check:   oneOf(ReadinessParticipating, ReadinessActive, ReadinessGate, None),
	},
	{
		Name: OnLoss, Author: User, Default: "`none`",
		Meaning: "How the containers react when the Pod loses the lease, see below.",
		Values:  []string{None, OnLossRestart, OnLossExit, OnLossExec},
		check:   oneOf(None, OnLossRestart, OnLossExit, OnLossExec),
	},
	{
		Name: Wait, Author: User, Default: "`forever`",
		Meaning: "With `on-loss: exec`: how long the app's container waits for the lease before it exits with code 75.",
		Allowed: "`forever` or a duration from `0s`", check: checkWait,
	},
	{
		Name: RunID, Author: User, Default: "–",
		Meaning: "With `on-loss: exec`, in the Pods of a CronJob: each scheduled time succeeds once, " +
			"see [Run a CronJob once](cron.md).",
		Values: []string{RunIDSchedule}, check: oneOf(RunIDSchedule),
	},
	{
		Name: HTTPPort, Author: User, Default: "`8484`",
		Meaning: "The port of the read-only endpoints. The next port has the control endpoints.",
		Allowed: "a whole number from `1024` to `65534`", check: intFrom(1024, 65534),
	},
	{
		Name: CPU, Author: User, Default: "the chart's, else `100m`", Chart: "cpu",
		Meaning: "The CPU request and limit of the sidecar.",
		Allowed: "a quantity of at least `1m`", Pattern: `^[0-9]{1,9}(\.[0-9]{1,9})?m?$`, check: quantityFrom("1m"),
	},
	{
		Name: Memory, Author: User, Default: "the chart's, else `64Mi`", Chart: "memory",
		Meaning: "The memory request and limit of the sidecar.",
		Allowed: "a quantity of at least `16Mi`", Pattern: `^[0-9]{1,9}(\.[0-9]{1,9})?([KMG]i?|k)?$`, check: quantityFrom(
			"16Mi",
		),
	},
	{
		Name: StepDown, Author: Live, Default: "–",
		Meaning: "Each new value makes the Pod, if it is active, hand over once.",
		Allowed: "any text, for example a time",
	},
	{
		Name: Paused, Author: Live, Default: "`\"false\"`",
		Meaning: "While it is `\"true\"`, the Pod does not contend. An active Pod hands over.",
		Values:  []string{True, False}, check: oneOf(True, False),
	},
	{Name: Injected, Author: Podlease, Label: true, Meaning: "`\"true\"` on every Pod with a sidecar."},
	{
		Name: Role, Author: Podlease, Label: true,
		Meaning: "`active` or `standby`, for the selector of a Service. The chart's `roleLabel` can set another key.",
	},
	{Name: Status, Author: Podlease, Meaning: "A description of the injected containers and settings, as JSON."},
	{Name: FencingToken, Author: Podlease, Meaning: "The fencing token of the term, while the Pod is active."},
	{Name: ActiveSince, Author: Podlease, Meaning: "When the term began, while the Pod is active."},
	{
		Name: Lowered, Author: Podlease,
		Meaning: "Why the controller has lowered the Pod's `priority`. When the reason no longer applies, " +
			"the controller removes this annotation and restores the priority.",
	},
	{
		Name: Reason, Author: Podlease,
		Meaning: "Why the Pod is not active, for people. The sidecar writes a reason that has stayed the same for 5 to 10 s.",
	},
}
