package cli

import (
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/exec/standalone"
	"github.com/podlease/podlease/internal/testkit/child"
)

// wrongCommandLines are wrong command lines, with parts of the message.
var wrongCommandLines = map[string]struct {
	args, env []string
	want      []string
}{
	"command":           {args: []string{"demos"}, want: []string{`"demos"`, "did you mean demo?"}},
	"adopt, nothing":    {args: []string{"adopt"}, want: []string{"KIND/NAME", "--filename"}},
	"adopt, kind":       {args: []string{"adopt", "pod/orders"}, want: []string{`"pod/orders"`, "statefulset"}},
	"adopt, no cluster": {args: []string{"adopt", "deploy", "orders"}, want: []string{"--kubeconfig", "--filename"}},
	"adopt, mode":       {args: []string{"adopt", "--mode=one"}, want: []string{"--mode", `"one"`, "worker, server"}},
	"adopt, command":    {args: []string{"adopt", "--command=a && b"}, want: []string{"--command", `"a && b"`, "JSON"}},
	"adopt, signal":     {args: []string{"adopt", "--stop-signal=KILL"}, want: []string{"--stop-signal", "KILL", "QUIT"}},
	"adopt, no file":    {args: []string{"adopt", "-f", "/there/is/none"}, want: []string{"--filename", "/there/is/none"}},
	"command and flag":  {args: []string{"statsu", "--redis=a:1"}, want: []string{`"statsu"`, "did you mean status?"}},
	"no such command":   {args: []string{"frobnicate"}, want: []string{`"frobnicate"`, "podlease --help"}},
	"flag":              {args: []string{"demo", "--tll=3s"}, want: []string{"--tll"}},
	"argument":          {args: []string{"demo", "now"}, want: []string{`"now"`}},
	"value":             {args: []string{"demo", "--ttl=soon"}, want: []string{"--ttl", `"soon"`, "500ms to 30s"}},
	"range":             {args: []string{"demo", "--ttl=31s"}, want: []string{"--ttl", `"31s"`, "500ms to 30s"}},
	"interval": {
		args: []string{"demo", "--interval=1ms"}, want: []string{"--interval", `"1ms"`, "at least 100ms"},
	},
	"duration": {args: []string{"demo", "--for=-1s"}, want: []string{"--for", `"-1s"`}},
	"environment": {
		args: []string{"demo"}, env: []string{"PODLEASE_TTL=1h"}, want: []string{"PODLEASE_TTL", `"1h0m0s"`},
	},
	"status, output": {
		args: []string{"status", "--redis=a:1", "-o", "xml"}, want: []string{"--output", `"xml"`, "table, json or yaml"},
	},
	"status, interval": {
		args: []string{"status", "--redis=a:1", "--interval=1ms"}, want: []string{"--interval", `"1ms"`, "100ms"},
	},
	"completion, shell":     {args: []string{"completion", "foo"}, want: []string{`"foo"`, "podlease completion --help"}},
	"completion, arguments": {args: []string{"completion", "bash", "foo"}, want: []string{`"foo"`}},
	"status, no cluster":    {args: []string{"status", "l"}, want: []string{"--kubeconfig", "--redis"}},
	"status, two locks":     {args: []string{"status", "a", "b"}, want: []string{"2 arguments"}},
	"status, URL as lock": {
		args: []string{"status", "redis://u:hunter2@b:1", "--redis=127.0.0.1:1"},
		want: []string{`"redis://…@b:1"`, "--redis"},
	},
	"status, no port": {
		args: []string{"status", "--redis=127.0.0.1"}, want: []string{"not allowed: host or port is missing; want host:port"},
	},
	"status, two places": {
		args: []string{"status", "--redis=a:1", "-A", "-n", "shop"},
		want: []string{"--namespace", `"shop"`, "--all-namespaces"},
	},
	"doctor, no cluster": {args: []string{"doctor"}, want: []string{"--kubeconfig", "--redis"}},
	"doctor, lock":       {args: []string{"doctor", "--redis=a:1", "orders"}, want: []string{`"orders"`}},
	"doctor, timeout": {
		args: []string{"doctor", "--redis=a:1", "--node-timeout=0s"}, want: []string{"--node-timeout", `"0s"`},
	},
	"doctor, quarantine": {
		args: []string{"doctor", "--redis=a:1", "--quarantine=-1s"}, want: []string{"--quarantine", `"-1s"`},
	},
	"step-down, timeout": {args: []string{"step-down", "a", "--timeout=-1s"}, want: []string{"--timeout", `"-1s"`}},
	"step-down, nothing": {args: []string{"step-down"}, want: []string{"step-down", "want one"}},
	"wait, timeout":      {args: []string{"wait", "a", "--timeout=-1s"}, want: []string{"--timeout", `"-1s"`}},
	"pause, two":         {args: []string{"pause", "a", "b"}, want: []string{"pause", "want one"}},
	"exec, no command":   {args: []string{"exec", "--lock=l", "--redis=a:1"}, want: []string{`"--"`, "CMD"}},
	"exec, no dashes": {
		args: []string{"exec", "--lock=l", "--redis=a:1", "make", "--all"}, want: []string{`"make"`, `"--"`, "CMD"},
	},
	"exec, nodes without a comma": {
		args: []string{"exec", "--lock=l", "--redis", "a:1", "b:1", "--", "true"}, want: []string{`"b:1"`, `"--"`},
	},
	"exec, no lock": {
		args: []string{"exec", "--", "true"}, want: []string{"--lock", "PODLEASE_LOCK", "--sidecar=http://127.0.0.1:8484"},
	},
	"exec, no nodes": {
		args: []string{"exec", "--lock=l", "--", "true"}, want: []string{"--redis", "--sidecar=http://127.0.0.1:8484"},
	},
	"exec, wait": {
		args: []string{"exec", "--wait=long", "--", "true"}, want: []string{"--wait", `"long"`, "forever"},
	},
	"exec, past": {args: []string{"exec", "--wait=-1s", "--", "true"}, want: []string{"--wait", `"-1s"`}},
	"exec, on loss": {
		args: []string{"exec", "--on-loss=kill", "--", "true"}, want: []string{"--on-loss", `"kill"`, "wait or exit"},
	},
	"exec, budget": {
		args: []string{"exec", "--lock=l", "--redis=a:1", "--stop-budget=0s", "--", "true"},
		want: []string{"--stop-budget", `"0s"`, "100ms"},
	},
	"exec, priority": {
		args: []string{"exec", "--lock=l", "--redis=a:1", "--priority=101", "--", "true"},
		want: []string{"--priority", `"101"`},
	},
	"exec, far sidecar": {
		args: []string{"exec", "--sidecar=http://10.0.0.1:8484", "--", "true"},
		want: []string{"--sidecar", "10.0.0.1", "loopback"},
	},
	"exec, no port": {
		args: []string{"exec", "--sidecar=http://127.0.0.1", "--", "true"}, want: []string{"--sidecar", "port"},
	},
	"exec, control": {
		args: []string{"exec", "--sidecar=http://127.0.0.1:1", "--sidecar-control=:2", "--", "true"},
		want: []string{"--sidecar-control", `":2"`},
	},
	"exec, two leases": {
		args: []string{"exec", "--sidecar=http://127.0.0.1:1", "--lock=l", "--", "true"},
		want: []string{"--lock", `"l"`, "--sidecar"},
	},
	"exec, from outside": {
		args: []string{"exec", "--", "true"}, env: []string{"PODLEASE_SIDECAR=here"},
		want: []string{"PODLEASE_SIDECAR", `"here"`},
	},
}

// podlease runs one command line.
func podlease(t *testing.T, env []string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errOut child.Output // the log of exec may still write after Run
	code = Run(t.Context(), "", append([]string{"/usr/bin/podlease"}, args...), env, &out, &errOut)
	return code, out.String(), errOut.String()
}

func TestInvalidCommandLineFailsWithOneLineAndExitCode2(t *testing.T) {
	t.Setenv("KUBECONFIG", "/there/is/none") // otherwise doctor may find a cluster
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	for name, tc := range wrongCommandLines {
		t.Run(name, func(t *testing.T) {
			code, stdout, stderr := podlease(t, tc.env, tc.args...)
			if code != 2 {
				t.Errorf("exit code %d, want 2", code)
			}
			if strings.Count(stderr, "\n") != 1 || stdout != "" {
				t.Errorf("stdout %q, stderr %q: want one line on stderr", stdout, stderr)
			}
			for _, part := range tc.want {
				if !strings.Contains(stderr, part) {
					t.Errorf("%q does not contain %s", stderr, part)
				}
			}
		})
	}
}

func TestChangeWithoutAClusterNamesTheCommandOfTheSidecar(t *testing.T) {
	t.Setenv("KUBECONFIG", "/there/is/none")
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	for _, command := range []string{"step-down", "pause", "resume"} {
		code, _, stderr := podlease(t, nil, command, "orders")
		if want := "podlease-sidecar " + command; code != 2 || !strings.Contains(stderr, want) {
			t.Errorf("exit code %d, stderr %q: want 2, and %q", code, stderr, want)
		}
	}
}

func TestHelpAndVersion(t *testing.T) {
	for name, tc := range map[string]struct {
		args []string
		want []string
	}{
		"nothing": {want: []string{"Usage:", "status", "doctor", "completion"}},
		"help":    {args: []string{"--help"}, want: []string{"Usage:", "status", "doctor", "completion"}},
		"command's help": {args: []string{"demo", "--help"}, want: []string{
			"--ttl", "3s", "PODLEASE_TTL", "--interval", "--for", "--once",
		}},
		"exec's help": {args: []string{"exec", "--help"}, want: []string{
			"-- CMD", "PODLEASE_SIDECAR", "PODLEASE_LOCK", "PODLEASE_WAIT", "forever", "75",
		}},
		"probe's help": {
			args: []string{"exec", "probe", "--help"},
			want: []string{"podlease exec probe [flags] TARGET", "PODLEASE_TIMEOUT", "1s", "--header"},
		},
		"a command's --version": {args: []string{"step-down", "--version"}, want: []string{"podlease ", runtime.GOOS}},

		"version":   {args: []string{"version", "--client"}, want: []string{"podlease ", runtime.GOOS}},
		"--version": {args: []string{"--version"}, want: []string{"podlease ", runtime.GOOS}},
	} {
		t.Run(name, func(t *testing.T) {
			code, stdout, stderr := podlease(t, nil, tc.args...)
			if code != 0 {
				t.Errorf("exit code %d, want 0: %s", code, stderr)
			}
			for _, part := range tc.want {
				if !strings.Contains(stdout, part) {
					t.Errorf("%q does not contain %s", stdout, part)
				}
			}
		})
	}
}

func TestHelpListsTheCommandsBeforeItsDetails(t *testing.T) {
	_, help, _ := podlease(t, nil, "--help")
	_, afterCommands, _ := strings.Cut(help, "Available Commands:\n")
	_, helpOfStatus, _ := podlease(t, nil, "status", "--help")
	for _, detail := range []string{"podlease-sidecar pause", "some commands have more"} {
		if !strings.Contains(afterCommands, detail) {
			t.Errorf("%q does not follow the commands:\n%s", detail, help)
		}
		if strings.Contains(helpOfStatus, detail) {
			t.Errorf("the help of status repeats %q", detail)
		}
	}
}

func TestNoHelpShowsTheValuesOfASwitch(t *testing.T) {
	commands := append(commandNames(t), "", "completion bash", "exec probe")
	for _, command := range commands {
		_, help, _ := podlease(t, nil, append(strings.Fields(command), "--help")...)
		if !strings.Contains(help, "-h, --help") || strings.Contains(help, "true|false") {
			t.Errorf("podlease %s --help: want a plain --help among its flags, and no true|false:\n%s", command, help)
		}
	}
}

func TestHelpOfExecBeginsWithTheCommonFlags(t *testing.T) {
	_, help, _ := podlease(t, nil, "exec", "--help")
	screen := strings.Join(strings.Split(help, "\n")[:24], "\n")
	for _, flag := range []string{"lock", "redis", "sidecar"} {
		if !strings.Contains(screen, "\n  --"+flag+" ") {
			t.Errorf("the first screen does not describe --%s:\n%s", flag, screen)
		}
	}
	flags := settings.NewFlags("podlease")
	new(standalone.Options).AddFlags(flags)
	_, all, _ := podlease(t, nil, "exec", "--help-all")
	for _, name := range flags.Names() {
		if found := regexp.MustCompile(`(?m)^  --`+name+`( |$)`).FindAllString(all, -1); len(found) != 1 {
			t.Errorf("--help-all describes --%s %d times, want once", name, len(found))
		}
		if !regexp.MustCompile(` --` + name + `[ ,\n]`).MatchString(help) {
			t.Errorf("--help does not name --%s", name)
		}
	}
	if lines := strings.Count(help, "\n"); lines > 110 || !strings.Contains(help, "--help-all") {
		t.Errorf("--help has %d lines, want at most 110, and one that names --help-all", lines)
	}
}

// commandNames returns the names of all commands that podlease --help lists.
func commandNames(t *testing.T) (names []string) {
	t.Helper()
	_, help, _ := podlease(t, nil, "--help")
	_, list, _ := strings.Cut(help, "Available Commands:\n")
	list, _, _ = strings.Cut(list, "\n\n")
	for line := range strings.Lines(list) {
		names = append(names, strings.Fields(line)[0])
	}
	if len(names) < 8 {
		t.Fatalf("found the commands %q in %q", names, help)
	}
	return names
}

// As a plugin of kubectl, the program shows command lines that a user can copy.
func TestHelpHasExamplesWithTheNameThatTheUserTyped(t *testing.T) {
	for program, name := range map[string]string{
		"podlease": "podlease", "/opt/kubectl-podlease": "kubectl podlease", "kubectl-podlease.exe": "kubectl podlease",
	} {
		for _, command := range commandNames(t) {
			if command == "help" || command == "completion" { // cobra's own
				continue
			}
			var stdout, stderr strings.Builder
			Run(t.Context(), "", []string{program, command, "--help"}, nil, &stdout, &stderr)
			_, examples, _ := strings.Cut(stdout.String(), "\nExamples:\n")
			line := "\n  " + name + " " + command
			if !strings.HasPrefix("\n"+examples, line) || !strings.Contains(stdout.String(), "Usage:"+line) {
				t.Errorf("%s %s --help: %q, want the usage and examples of %s %s",
					program, command, stdout.String(), name, command)
			}
		}
	}
}

func TestCompletion(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		if code, stdout, stderr := podlease(t, nil, "completion", shell); code != 0 || !strings.Contains(stdout, "podlease") {
			t.Errorf("%s: exit code %d, %q %s", shell, code, stdout, stderr)
		}
	}
	_, words, _ := podlease(t, nil, "__complete", "status", "-o", "")
	if !strings.HasPrefix(words, "table\njson\nyaml\n") {
		t.Errorf("values of --output: %q", words)
	}
	var stdout, stderr strings.Builder
	Run(t.Context(), "", []string{"kubectl_complete-podlease", "sta"}, nil, &stdout, &stderr)
	if !strings.HasPrefix(stdout.String(), "status\t") {
		t.Errorf("kubectl podlease sta: %q", stdout.String())
	}
}
