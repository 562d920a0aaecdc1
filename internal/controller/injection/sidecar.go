package injection

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/annotations"
)

// ContainerName is the name of the sidecar container, and PortName the name of its read-only port.
const (
	ContainerName = "podlease"
	PortName      = "podlease"
)

const (
	urlVariable = "PODLEASE_URL"
	nonRoot     = 65532
	program     = "/podlease-sidecar"
)

// addContainers puts the sidecar after all other init containers. The sidecar then starts after the
// proxy of a service mesh, and contends only when the app is about to start.
func (i *injector) addContainers() {
	before := map[string]corev1.Container{}
	i.pod.Spec.InitContainers = slices.DeleteFunc(i.pod.Spec.InitContainers, func(c corev1.Container) bool {
		injected := c.Name == ContainerName || c.Name == installName
		if injected {
			before[c.Name] = c
		}
		return injected
	})
	wanted := []corev1.Container{i.sidecar()}
	if i.set.OnLoss == annotations.OnLossExec {
		wanted = []corev1.Container{i.install(), i.sidecar()}
	}
	for _, c := range wanted {
		if b, ok := before[c.Name]; ok {
			carryOver(b, &c)
		}
		i.pod.Spec.InitContainers = append(i.pod.Spec.InitContainers, c)
	}
}

// carryOver keeps the variables and mounts that other injectors have added to podlease's containers
// since an earlier call, and a default that the API server has set.
func carryOver(before corev1.Container, now *corev1.Container) {
	for _, e := range before.Env {
		if !slices.ContainsFunc(now.Env, func(o corev1.EnvVar) bool { return o.Name == e.Name }) &&
			e.Name != appProbeVariable {
			now.Env = append(now.Env, e)
		}
	}
	for _, m := range before.VolumeMounts {
		if !slices.ContainsFunc(now.VolumeMounts,
			func(o corev1.VolumeMount) bool { return o.MountPath == m.MountPath }) && !isPodleaseVolume(m.Name) {
			now.VolumeMounts = append(now.VolumeMounts, m)
		}
	}
	now.ResizePolicy = before.ResizePolicy
}

// sidecar returns the container with all defaults of the API server, so that a second call changes
// nothing.
func (i *injector) sidecar() corev1.Container {
	always := corev1.ContainerRestartPolicyAlways
	c := corev1.Container{
		Name:            ContainerName,
		Image:           i.settings.Image,
		ImagePullPolicy: i.pullPolicy(),
		Command:         []string{program},
		Args:            i.args(),
		Env:             append(i.env(), i.healthEnv()...),
		Ports: []corev1.ContainerPort{{Name: PortName, ContainerPort: i.set.HTTPPort,
			Protocol: corev1.ProtocolTCP}},
		Resources:                i.resources(),
		RestartPolicy:            &always,
		VolumeMounts:             i.mounts(),
		StartupProbe:             ownProbe("/livez", 1, 60),
		ReadinessProbe:           i.readinessProbe(),
		Lifecycle:                i.lifecycle(),
		SecurityContext:          i.securityContext(),
		TerminationMessagePath:   corev1.TerminationMessagePathDefault,
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
	if i.set.OnLoss == annotations.OnLossRestart {
		c.RestartPolicyRules = restartRules()
	} else {
		// With restart rules, a liveness probe would hide a loss: a restart by the kubelet does not
		// trigger the rules.
		c.LivenessProbe = ownProbe("/livez", 10, 3)
	}
	return c
}

// restartRules restart all containers, except after a clean shutdown of the sidecar (exit code 0)
// or an error that a restart does not fix (2 and 3). A rule for exit code 42 alone would miss a
// killed sidecar.
func restartRules() []corev1.ContainerRestartRule {
	return []corev1.ContainerRestartRule{{
		Action: corev1.ContainerRestartRuleActionRestartAllContainers,
		ExitCodes: &corev1.ContainerRestartRuleOnExitCodes{
			Operator: corev1.ContainerRestartRuleOnExitCodesOpNotIn,
			Values:   []int32{0, 2, 3},
		},
	}}
}

func (i *injector) pullPolicy() corev1.PullPolicy {
	if i.settings.PullPolicy == "" {
		return corev1.PullIfNotPresent
	}
	return i.settings.PullPolicy
}

// args returns the flags of the sidecar.
func (i *injector) args() []string {
	q := i.settings.Quorums[i.set.Quorum]
	args := []string{
		"--lock=" + i.lock,
		"--redis=" + strings.Join(q.Nodes, ","),
		"--publish=kubernetes",
		"--podinfo-dir=" + infoPath,
	}
	if i.set.OnLoss == annotations.OnLossExec { // podlease exec reports when the command has ended
		args = append(args, "--require-command")
	} else {
		args = append(args, "--native-sidecar")
	}
	add := func(flag, value string) {
		if value != "" {
			args = append(args, "--"+flag+"="+value)
		}
	}
	add("key-prefix", q.KeyPrefix)
	if !slices.Contains(q.SecretKeys, "username") {
		add("username", q.Username)
	}
	args = append(args, i.credentialArgs()...)
	add("cluster-name", i.settings.ClusterName)
	add("run-id", i.runID)
	add("app-health", i.appHealth())
	if i.settings.Quarantine != nil {
		add("quarantine", i.settings.Quarantine.String())
	}
	if l := i.roleLabel(); l != annotations.Role {
		add("role-label", l)
	}
	if i.set.Readiness == annotations.ReadinessGate {
		args = append(args, "--readiness-gate")
	}
	if i.set.OnLoss == annotations.OnLossRestart || i.set.OnLoss == annotations.OnLossExit {
		args = append(args, "--on-loss=exit")
	}
	return append(args, i.set.Flags()...)
}

// env returns the settings that the sidecar and its exec hooks share.
func (i *injector) env() []corev1.EnvVar {
	limit := i.set.Memory.Value() / 10 * 9
	return []corev1.EnvVar{
		fromField("POD_NAME", "metadata.name"),
		fromField("POD_NAMESPACE", "metadata.namespace"),
		fromField("POD_UID", "metadata.uid"),
		{Name: "PODLEASE_LISTEN", Value: fmt.Sprintf(":%d", i.set.HTTPPort)},
		{Name: "PODLEASE_CONTROL_LISTEN", Value: fmt.Sprintf("127.0.0.1:%d", i.set.HTTPPort+1)},
		{Name: "PODLEASE_INJECTED", Value: annotations.True}, // an older sidecar would refuse the flag
		{Name: "GOMEMLIMIT", Value: strconv.FormatInt(limit, 10)},
	}
}

func fromField(name, path string) corev1.EnvVar {
	return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{
		FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: path},
	}}
}

// resources returns equal requests and limits. Otherwise a Guaranteed Pod would become Burstable,
// and quotas on limits would refuse it.
func (i *injector) resources() corev1.ResourceRequirements {
	list := func() corev1.ResourceList {
		return corev1.ResourceList{corev1.ResourceCPU: i.set.CPU.DeepCopy(),
			corev1.ResourceMemory: i.set.Memory.DeepCopy()}
	}
	return corev1.ResourceRequirements{Requests: list(), Limits: list()}
}

// securityContext returns the settings that the Pod security standard "restricted" requires.
func (i *injector) securityContext() *corev1.SecurityContext {
	yes, no := true, false
	sc := &corev1.SecurityContext{
		AllowPrivilegeEscalation: &no,
		Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		ReadOnlyRootFilesystem:   &yes,
		RunAsNonRoot:             &yes,
		SeccompProfile:           &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}
	if p := i.pod.Spec.SecurityContext; p != nil && p.RunAsUser != nil && *p.RunAsUser == 0 {
		var user int64 = nonRoot
		sc.RunAsUser = &user
		i.reason("runAsUser %d: the Pod runs as root, but the sidecar must not run as root", nonRoot)
	}
	return sc
}

// ownProbe sets no host, because the Pod security standard "restricted" refuses probes with a host.
func ownProbe(path string, period, failures int32) *corev1.Probe {
	return &corev1.Probe{
		ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: path,
			Port: intstr.FromString(PortName), Scheme: corev1.URISchemeHTTP}},
		TimeoutSeconds:   1,
		PeriodSeconds:    period,
		SuccessThreshold: 1,
		FailureThreshold: failures,
	}
}

func (i *injector) readinessProbe() *corev1.Probe {
	switch i.set.Readiness {
	case annotations.ReadinessParticipating:
		return ownProbe("/readyz", 1, 3)
	case annotations.ReadinessActive:
		return ownProbe("/leader", 1, 1)
	}
	return nil
}
