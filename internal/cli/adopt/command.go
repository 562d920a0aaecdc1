package adopt

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"syscall"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/base/signals"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// ImageConfig says how an image starts and stops its program on one architecture.
type ImageConfig struct {
	Architecture    string
	Entrypoint, Cmd []string
	StopSignal      string
}

// ImageToRead returns the image whose configuration [Decide] needs, or an empty string. It also
// returns the architectures on which the Pods can run with podlease.
func ImageToRead(facts Facts, wish Wish) (image string, architectures []string) {
	p := begin(facts, wish)
	if p.appUnknown || !p.lacksCommand() || wish.Command != "" {
		return "", nil
	}
	if only := p.today.Pod.Spec.NodeSelector[corev1.LabelArchStable]; only != "" {
		return p.today.App.Image, []string{only}
	}
	return p.today.App.Image, []string{"amd64", "arm64"}
}

func (p *planner) lacksCommand() bool {
	return p.stopsStandbys() && p.today.App != nil && len(p.today.App.Command) == 0 &&
		p.today.Template.Annotations[annotations.Command] == "" && p.Annotations[annotations.Command] == ""
}

func (p *planner) chooseCommand() {
	switch {
	case p.wish.Command != "" && p.stopsStandbys():
		p.set(annotations.Command, p.wish.Command)
	case !p.lacksCommand():
	case len(p.Image) == 0:
		p.askForCommand("adopt cannot read its image: %v", p.ImageError)
	default:
		p.useImage(p.Image[0])
	}
}

func (p *planner) useImage(first ImageConfig) {
	app, command := p.today.App, p.commandOf(first)
	for _, other := range p.Image {
		if !slices.Equal(p.commandOf(other), command) || other.StopSignal != first.StopSignal {
			p.askForCommand("its image has another command or stop signal on %s than on %s, so the Pods need a "+
				"nodeSelector for one architecture", other.Architecture, first.Architecture)
			return
		}
	}
	switch {
	case len(command) == 0 && len(app.Args) == 0:
		p.askForCommand("its image has none either")
		return
	case len(command) == 0:
		command = []string{"env"}
		p.warn("the image has no entrypoint, so the command env starts the container's args: " +
			"if the image lacks env, move the args to the container's command")
	case needsProcessOne(command[0]):
		p.block("the image starts %s, which usually must be process 1, and fails under podlease: "+
			"give the app's own program in --command", command[0])
		return
	}
	p.set(annotations.Command, compactJSON(literally(command)))
	p.warn("%s is a copy from the image %s: check it when you update the image",
		annotations.Command, app.Image)
	p.useStopSignal(first.StopSignal)
}

// commandOf follows the kubelet: a container's args replace the image's Cmd.
func (p *planner) commandOf(c ImageConfig) []string {
	if len(p.today.App.Args) > 0 {
		return c.Entrypoint
	}
	return slices.Concat(c.Entrypoint, c.Cmd)
}

// needsProcessOne knows s6-overlay and systemd.
func needsProcessOne(program string) bool {
	return program == "/init" || strings.HasSuffix(program, "/sbin/init") || path.Base(program) == "systemd"
}

// literally escapes the words of an image. In a command, Kubernetes would replace $(NAME) and $$.
func literally(words []string) (escaped []string) {
	escape := strings.NewReplacer("$$", "$$$$", "$(", "$$(")
	for _, word := range words {
		escaped = append(escaped, escape.Replace(word))
	}
	return escaped
}

func (p *planner) useStopSignal(name string) {
	lifecycle := cmp.Or(p.today.App.Lifecycle, &corev1.Lifecycle{})
	if name == "" || lifecycle.StopSignal != nil || p.today.Template.Annotations[annotations.StopSignal] != "" {
		return
	}
	switch signal, ok := signals.Parse(name); {
	case !ok:
		p.warn("podlease cannot send the image's stop signal %q, and sends TERM: set %s to another one if the app "+
			"needs it", name, annotations.StopSignal)
	case signal != syscall.SIGTERM:
		p.set(annotations.StopSignal, name)
	}
}

func (p *planner) askForCommand(format string, args ...any) {
	app, parts := p.today.App, "Entrypoint followed by its Cmd"
	if len(app.Args) > 0 {
		parts = "Entrypoint"
	}
	p.block("container %q has no command, and %s. Run `%s` or `%s`. Give the image's %s in "+
		`--command='["/path","arg"]', and its StopSignal, if it has one, in the annotation %s`,
		app.Name, fmt.Sprintf(format, args...), shell("crane", "config", "--", app.Image),
		shell("docker", "image", "inspect", "--", app.Image), parts, annotations.StopSignal)
}
