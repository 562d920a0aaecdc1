package podsettings

import (
	"fmt"
	"regexp"
	"strings"
)

const documentHead = "<!-- Generated from internal/pod/podsettings: change it there and run " +
	"go test ./internal/pod/podsettings -update -->\n" + `# Annotations

All keys begin with ` + "`podlease.io/`" + `. Write them on the **Pod template**
(` + "`spec.template.metadata.annotations`" + `), not on the Deployment itself. Values are strings: write
` + "`\"true\"`, not `true`" + `. Write durations like ` + "`10s`, `500ms` or `1m30s`" + `.

The webhook refuses a wrong value. It also refuses a workload's new key that is unknown, or that has no
effect without ` + "`podlease.io/mode`" + ` or ` + "`podlease.io/inject`" + `. A Pod gets only a warning for such a key.
`

// codeQuote matches a single quote, except for an apostrophe inside a word.
var codeQuote = regexp.MustCompile(`\B'|'\B`)

// The notes have single quotes where the documentation has backquotes.
const modeNotes = `
An annotation of your own overrides the mode's default. The webhook writes the defaults on the Pod.

'PORTS' are the named TCP ports of the app container, except those for metrics. A port is for metrics if
its name contains 'metric', or the word 'prom', 'prometheus', 'exporter', 'telemetry', 'monitor' or
'monitoring'. If no port remains, podlease forwards the unnamed TCP ports, and calls port 8080 'tcp-8080'.
`

const settingsNotes = `
### The default lock name

The lock is named '<namespace>/<workload>'. The workload is the Pod's Deployment, Rollout, StatefulSet,
DaemonSet or CronJob, or else any other owner. A Pod without an owner uses its own name, or its
'generateName' without the last '-'. Jobs with the 'generateName' 'import-', such as those of a KEDA
ScaledJob 'import', share the lock '<namespace>/import_job', which no other kind gets.

**Before you rename a workload, set 'podlease.io/lock' to the lock's present name**, or the old and the
new workload both have an active Pod. Delete the old workload within 10 s, as Helm does, or the new
one [skips its trial](hand-overs.md#trials).

Set 'podlease.io/lock' if the owner gets a new name with each revision or run, as under a
DeploymentConfig: otherwise its Pods do not exclude each other. The webhook and 'podlease doctor'
warn if the name may change.

### Refused writes

podlease refuses these writes of a workload, because work could be doubled or lost.

| the write | add or change |
| --- | --- |
| removes 'mode', 'inject' or 'on-loss: exec' from several Pods | scale to 1 first, or set 'inject: "false"' |
| adds replicas with 'inject: "false"' | [bring podlease back](../runbook.md#bring-podlease-back), or remove the mode |
| brings an unknown key, or a setting to a workload without the sidecar | the right key, or the mode in the same write |
| misplaces or misspells the key 'mode', 'lock' or 'app-container' | the right key, on the Pod template |
| leaves open which container gets 'podlease exec' | 'app-container' |
| gives the mode 'cron' [a lock of your choice](../cron.md) | the mode 'worker', or 'run-id: schedule' on each copy |
| gives workloads of two kinds one default lock | 'lock': the present name for a replacement, otherwise a new one |
| brings [a part that may do harm in a standby](#parts) | its remedy, or its name in 'accept' |
| is a CronJob with 'lock' and an ordinary init container | that step in the command, or 'accept: container/NAME' |
| forwards a port of a Service with 'externalTrafficPolicy: Local' | readiness gating, or 'accept: service/NAME' |
| raises 'replicas' while Kubernetes would add an old Pod | the mode first, and the replicas after its rollout |
| has readiness gating, and new Pods that wait for old ones | the gating in a second apply, or 'Recreate' |
| begins a rollout that deletes first, beside [a stuck old Pod](controller.md#old-pods) | that Pod's end first |

- podlease refuses only the write that brings the cause. A stored workload gets a warning, also from
  'podlease doctor'. You can still update it, scale it, and undo a remedy.
- A policy of the API server enforces the first two rows. The webhook enforces the others, so some
  writes [fail while the controller is down](../install.md#when-the-controller-is-down).

### Parts

With 'podlease exec', each of these parts needs its name in 'podlease.io/accept', whatever 'replicas'
is. The name says that **a standby with this part does no harm**. If you can neither remove nor accept
a part, podlease does not fit the workload: [go back](../how-to/adopt.md#go-back).

| part | name | remedy |
| --- | --- | --- |
| an init container | 'container/NAME' | that step in the command |
| another container, except the proxies of Istio, Linkerd and 'kube-rbac-proxy' | 'container/NAME' | its own workload |
| an 'emptyDir' that the app can write, outside the scratch space | 'volume/NAME' | a claim that all Pods share |
| 'volumeClaimTemplates', or an 'ephemeral' volume | 'volume/NAME' | the same |
| a 'hostPath', except for time zones and certificates, or for Pods on one machine | 'volume/NAME' | the same |
| a fixed address, as from Multus, or 'hostname' with 'subdomain' | 'address/NAME' | a Service |
| the app's 'preStop' hook, unless it only sleeps | 'hook/preStop-each-term' or 'hook/preStop' | see below |
| a Service, unless headless, whose clients a standby would refuse | 'service/NAME' | the role label in its selector |
| a Service whose 'prometheus.io' annotations lead to a forwarded port | 'service/NAME' | a Service for metrics |
| such annotations on the Pod | 'service/prometheus.io' | the same |

- The guide explains [the two names of a hook](../lifecycle.md#hooks), and
  [a Service for metrics](../monitoring.md#your-apps-metrics-and-alerts).
- The scratch space is '/tmp', '/var/tmp', '/run', '/var/run', '/dev/shm', '/var/cache' and '/var/log'.
- Devices, host ports and claims that may not mount get only a note. The Pod of a Job has no such parts.
- A write that takes a workload from one replica to more, or gives it 'standbys', brings each stored
  part again.
- The write that only adds the mode to a stored workload gets a warning for the last three rows,
  because a Service cannot select the role yet.
- If the webhook cannot read the Services, it refuses a write that could bring such a Service.

### What passes unchecked

Run 'podlease doctor' after such a write, because it judges each stored workload.

| the write | what podlease does |
| --- | --- |
| comes before the webhook, as in [a parent chart's first installation](../platforms.md#as-a-dependency) | no check |
| is outside 'webhook.namespaceSelector' | no check, and no sidecar |
| is of another kind, such as a Pod or an Argo Rollout | refuses only [wrong Pods](#pods-that-the-webhook-refuses) |
| is 'kubectl scale', or comes from an autoscaler | no check, also with 'inject: "false"' |
| brings no key and changes no template, while the controller is down | applies only the policy |
| is any write while the controller is down, with 'webhook.failurePolicy=Ignore' | applies only the policy |
| brings or changes the label 'velero.io/restore-name' | warns, and skips the policy |
| is of a Job with a controlling owner, such as a CronJob | warns |
| removes 'inject: "false"' from a template | warns: its keys and parts count as stored |
| replaces the mode by 'inject: "true"' alone | warns |
| deletes a workload, and creates it without the mode, as 'kubectl replace --force' does | no check |
| renames a workload that has [its default lock](#the-default-lock-name) | no check |
| is of a Service, also later in the same apply | no check |
| has the sidecar, and misplaces a key other than 'mode', 'lock' or 'app-container' | warns |
| misspells the prefix 'podlease.io/' of such a key | ignores the key |

podlease also believes what you declare. It cannot tell whether an accepted part is harmless, whether
CronJobs with 'run-id' are copies, or whether an app with 'ask' or 'inject' alone obeys its role.

### Pods that the webhook refuses

| Pod | why | what works |
| --- | --- | --- |
| 'hostNetwork: true' | the whole machine could reach the control port | 'hostPort', or ['podlease exec'](exec.md) |
| Windows | the sidecar runs on Linux only | |
| a static Pod | the kubelet ignores the webhook | [a sidecar that you write in the manifest](sidecar.md) |
| a container named 'podlease' | the sidecar has this name | another name |
| a container with port 8484 or 8485 | the sidecar uses these ports | 'podlease.io/http-port' |

### standbys

A webhook changes 'replicas' when you write the workload, so a chart or Git can keep saying 1. It
never adds a Pod whose app would run. With 'standbys: "1"':

| you write | the workload | stored 'replicas' |
| --- | --- | --- |
| 1 | is new, or has 0 replicas and no Pod | 2 |
| 1 | has finished a rollout with 'on-loss: exec', as in the modes 'worker' and 'server' | 2 |
| 1 | has its standby already, even during a rollout | 2 |
| 1 | is in another state, or has a Pod without podlease | 1, and a warning |
| 2, without the annotation or the mode | had the annotation, and 2 replicas | 1, and a warning |
| any other count, also 0 | | that count |

- A paused Deployment and a StatefulSet with a 'partition' get no standby from 0 replicas, because
  they may start Pods from the old template.
- The API server calls the webhook only if the count may change. Such a write fails while the controller
  is down. You can still scale to 0, and [remove podlease](../how-to/adopt.md#go-back).
- 'kubectl scale' and autoscalers bypass the webhook, so do not combine 'standbys' with an autoscaler.
- podlease does not change the count of a workload with a controlling owner, such as an operator.
- 'podlease doctor' names a workload that [lacks its standby](../runbook.md#standby-missing).

### Times

3 × renew-interval + node-timeout + stop-budget must be at most 99 % of ttl.

### app-health

- 'auto': the Pod's own probes [decide which Pod is active](../lifecycle.md).
- 'strict': like 'auto', but [an unready command](hand-overs.md#an-unready-command) counts as broken.
  The role moves at once, and the command gets only the stop budget.
- An address: the sidecar checks only this address, every second. After three failures, the Pod
  releases the lease until the app is healthy.
- 'off': the sidecar ignores the app's health.

### readiness

- 'participating': the Pod is Ready while a Redis quorum answers, unless
  [an old process hangs](../runbook.md#process-does-not-end). The kubelet checks that each second, and
  in a Job every 4 s.
- 'active': only the active Pod is Ready.
- 'gate': only the active Pod is Ready, through the readiness gate 'podlease.io/active'.
- 'none': the sidecar has no readiness probe.

### on-loss

- 'none': nothing happens to the containers.
- 'restart': all containers restart, [also in a hand-over](hand-overs.md#an-app-that-restarts). This
  needs Kubernetes 1.36 or later.
- 'exit': the sidecar exits with code 42.
- 'exec': the command of the app runs under 'podlease exec', and only while the Pod is active.

### command

The webhook cannot read images, but ['podlease adopt'](tool.md) finds this value. It is the image's
'Entrypoint' ('crane config IMAGE'), followed by its 'Cmd' if the container has no 'args'. If the
container has 'args' and the image has no 'Entrypoint', write 'env'.

The container's 'args' follow the value, and Kubernetes replaces '$(NAME)'. A container's own
'command' has priority. Check the value when you update the image.
`

const liveNotes = `
The sidecar reads these from a file that the kubelet writes, usually within a second. Rarely, the
kubelet misses a change, and writes the file only at its next periodic sync, up to 90 s later by default.

Until then, the Pod keeps its old settings, so a holder still works. The controller also sends its
requests as annotations, so the hand-over after a cordon or a failed trial can be just as late. A
fail-over needs no annotation, and is not delayed. The tool avoids the delay: while it waits, it changes
the Pod every 3 s, so that the kubelet writes the file again.
`

// Markdown returns the documentation of all keys.
func Markdown() string {
	var b strings.Builder
	b.WriteString(documentHead)
	modeTable(&b)
	b.WriteString(codeQuote.ReplaceAllString(modeNotes, "`"))
	section(&b, "Settings", "podlease reads these when Kubernetes creates the Pod.", User)
	b.WriteString(codeQuote.ReplaceAllString(settingsNotes, "`"))
	section(&b, "Live settings", "You can also change these on a running Pod, for example with\n"+
		"`kubectl annotate --overwrite pod NAME podlease.io/step-down=\"$(date)\"`.", Live)
	b.WriteString(liveNotes)
	b.WriteString("\n## Keys that podlease writes\n\n| key | type | meaning |\n| --- | --- | --- |\n")
	for _, k := range table {
		if k.Author == Podlease {
			_, _ = fmt.Fprintf(&b, "| `%s` | %s | %s |\n", k.Name, kind(k), k.Meaning)
		}
	}
	return b.String()
}

func section(b *strings.Builder, title, about string, author Author) {
	_, _ = fmt.Fprintf(b, "\n## %s\n\n%s\n\n", title, about)
	b.WriteString("| annotation | default | allowed | meaning |\n| --- | --- | --- | --- |\n")
	for _, k := range table {
		if k.Author == author {
			_, _ = fmt.Fprintf(b, "| `%s` | %s | %s | %s |\n", k.Name, k.defaultText(), k.allowed(), k.Meaning)
		}
	}
}

func modeTable(b *strings.Builder) {
	b.WriteString("\n## Modes\n\n| `podlease.io/mode` | result | defaults |\n| --- | --- | --- |\n")
	for _, m := range modes {
		var defaults []string
		for _, k := range table {
			if value, ok := m.defaults[k.Name]; ok {
				defaults = append(defaults, fmt.Sprintf("`%s: %s`", k.Short(), value))
			}
		}
		_, _ = fmt.Fprintf(b, "| `%s` | %s | %s |\n", m.Name, m.Wish, strings.Join(defaults, ", "))
	}
}

func kind(k Key) string {
	if k.Label {
		return "label"
	}
	return "annotation"
}

func (k Key) defaultText() string {
	switch {
	case k.Builtin == "":
		return k.Default
	case k.Chart != "":
		return "the chart's, else `" + k.Builtin + "`"
	}
	return "`" + k.Builtin + "`"
}

func (k Key) allowed() string {
	if k.Values == nil {
		return k.Allowed
	}
	out := make([]string, len(k.Values))
	for i, v := range k.Values {
		out[i] = "`" + v + "`"
	}
	return strings.Join(out, ", ")
}

// Schema returns the JSON schema of the chart's defaults. It has one property for each key with a
// chart value. An empty string means the built-in default.
func Schema() map[string]any {
	out := map[string]any{}
	for _, k := range table {
		if k.Chart == "" {
			continue
		}
		description := "Default of the annotation " + k.Name + ". " + k.Meaning
		property := map[string]any{"type": "string", "description": strings.ReplaceAll(description, "`", "")}
		if k.Values != nil {
			property["enum"] = append([]any{""}, anys(k.Values)...)
		} else {
			property["pattern"] = "^$|" + k.Pattern
		}
		out[k.Chart] = property
	}
	return out
}

func anys(values []string) []any {
	out := make([]any, len(values))
	for i, v := range values {
		out[i] = v
	}
	return out
}

// ChartDefaults checks the chart's values and returns them by key.
func ChartDefaults(values map[string]string) (map[string]string, error) {
	out := map[string]string{}
	for _, k := range table {
		v, ok := values[k.Chart]
		if k.Chart == "" || !ok || v == "" {
			continue
		}
		if err := k.Check(v); err != nil {
			return nil, fmt.Errorf("sidecar.%s: %q: %w", k.Chart, v, err)
		}
		out[k.Name] = v
	}
	for name := range values {
		if !isChartValue(name) {
			return nil, fmt.Errorf("sidecar.%s: unknown setting", name)
		}
	}
	return out, nil
}

func isChartValue(name string) bool {
	for _, k := range table {
		if k.Chart == name && name != "" {
			return true
		}
	}
	return false
}
