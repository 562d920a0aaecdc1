package adopt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"syscall"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/base/signals"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// ImageConfig says how an image starts and stops its program on one architecture.
type ImageConfig struct {
	Architecture    string
	Entrypoint, Cmd []string
	StopSignal      string
	Env             []string
}

// ImageToRead returns the image whose configuration [Decide] needs, or an empty string. It also
// returns the architectures on which the Pods can run with podlease.
func ImageToRead(facts Facts, wish Wish) (image string, architectures []string) {
	p := newPlanner(facts, wish)
	needed := p.lacksCommand() || p.lacksStopSignal() || p.copiesCommand() || p.comparesStopSignal()
	checkFails := wish.Check && !p.usesPodlease()
	if !needed || p.appUnknown || wish.Command != "" || checkFails {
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

// lacksStopSignal reports whether only the image can say which signal stops the app. That is so
// even if the container has a command, because the runtime sends the image's stop signal to any
// command.
func (p *planner) lacksStopSignal() bool {
	app := p.today.App
	return p.stopsStandbys() && app != nil && (app.Lifecycle == nil || app.Lifecycle.StopSignal == nil) &&
		p.today.Template.Annotations[annotations.StopSignal]+p.wish.StopSignal == "" &&
		(!p.usesPodlease() || p.lacksCommand())
}

func (p *planner) chooseCommand() {
	if !p.stopsStandbys() || p.today.App == nil {
		return
	}

	lacksStopSignal := p.lacksStopSignal()
	switch {
	case p.wish.Command != "":
		p.set(annotations.Command, p.wish.Command)
	case !p.lacksCommand():
	case p.today.App.Image == "":
		p.block("container %q has no image: give adopt the whole workload, and not a patch", p.today.AppName())
	case len(p.Image) == 0:
		p.askForCommand("adopt cannot read its image: %v", p.ImageError)
	default:
		p.useImage(p.Image[0])
	}

	switch {
	case p.lacksCommand(): // askForCommand has also asked for the signal
		return
	case p.wish.StopSignal != "":
		p.useStopSignal(p.wish.StopSignal)
	case lacksStopSignal:
		p.useStopSignalOfImage()
	}

	if program := advice.ProcessOne(p.command()); program != "" {
		p.block("the container starts %s, which usually must be process 1, and fails under podlease: "+
			"give the app's own program in the container's command and args, or in --command if it has none", program)
	}
}

// command returns all words that podlease will run.
func (p *planner) command() []string {
	app := p.today.App
	value := cmp.Or(p.Annotations[annotations.Command], p.today.Template.Annotations[annotations.Command])
	return slices.Concat(podsettings.AppCommand(app.Command, value), app.Args)
}

// envCommand is the command for an image without an entrypoint.
var envCommand = []string{"env"}

func (p *planner) useImage(first ImageConfig) {
	app := p.today.App
	command := p.commandOf(first)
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
		command = envCommand
		p.warn("the image has no entrypoint, so the command env starts the container's args: " +
			"if the image lacks env, move the args to the container's command")
	}
	p.set(annotations.Command, compactJSON(escapeVariables(command)))
	p.warn("%s is a copy from the image: run adopt with --check when you update the image",
		annotations.Command)
}

// commandOf returns the words of an image's command that the runtime would use. A container's args
// replace the image's Cmd, and ENTRYPOINT [""] means that the image has no entrypoint.
func (p *planner) commandOf(c ImageConfig) []string {
	if slices.Equal(c.Entrypoint, []string{""}) {
		c.Entrypoint = nil
	}
	if len(p.today.App.Args) > 0 {
		return c.Entrypoint
	}
	return slices.Concat(c.Entrypoint, c.Cmd)
}

// escapeVariables escapes the words of an image. In a command, Kubernetes would replace $(NAME) and $$.
func escapeVariables(words []string) (escaped []string) {
	escape := strings.NewReplacer("$$", "$$$$", "$(", "$$(")
	for _, word := range words {
		escaped = append(escaped, escape.Replace(word))
	}
	return escaped
}

func (p *planner) useStopSignalOfImage() {
	const remedy = "podlease uses its default stop signal: if the image has a StopSignal, give it in --stop-signal"
	differs := func(c ImageConfig) bool { return c.StopSignal != p.Image[0].StopSignal }
	switch {
	case p.wish.Command != "":
		p.warn("with --command, adopt reads no image, so %s", remedy)
	case len(p.Image) == 0:
		p.warn("adopt cannot read the image %s (%v), so %s", p.today.App.Image, p.ImageError, remedy)
	case slices.ContainsFunc(p.Image, differs):
		p.warn("the image's stop signal depends on the architecture, so %s", remedy)
	case p.Image[0].StopSignal != "":
		p.useStopSignal(p.Image[0].StopSignal)
	}
}

// useStopSignal gives a new workload TERM too, because a well-known server would get its own signal instead.
func (p *planner) useStopSignal(name string) {
	switch signal, ok := signals.Parse(name); {
	case !ok:
		p.warn("podlease cannot send the image's stop signal %q: set %s if the app needs another one than the default",
			name, annotations.StopSignal)
	case signal != syscall.SIGTERM, !p.usesPodlease(), p.today.Template.Annotations[annotations.StopSignal] != "":
		p.set(annotations.StopSignal, name)
	}
}

func (p *planner) askForCommand(format string, args ...any) {
	app := p.today.App
	parts := "Entrypoint followed by its Cmd"
	if len(app.Args) > 0 {
		parts = "Entrypoint"
	}
	p.block("container %q has no command, and %s. Run `%s` or `%s`. Give the image's %s in "+
		`--command='["/path","arg"]', and its StopSignal, if it has one, in --stop-signal`,
		app.Name, fmt.Sprintf(format, args...), plaintext.Shell("crane", "config", "--", app.Image),
		plaintext.Shell("docker", "image", "inspect", "--", app.Image), parts)
}
