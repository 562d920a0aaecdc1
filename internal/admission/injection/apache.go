package injection

import (
	"regexp"
	"strings"

	"github.com/podlease/podlease/internal/admission/podplan"
)

// Patterns for a command line, which may contain a shell's script.
const (
	wordStart = `(^|[\s/;&|('"])`
	wordEnd   = `($|[\s;&|)'"])`
	// commandStart ends before the name of a program. In a line, -- and -c end the words of a wrapper.
	commandStart = `(^|[\n;&|(]|\bexec |\s-- |\s-\w*c )\s*['"]?(/\S*/)?`
	// starters are the programs that start httpd in the images of Docker, Red Hat and Bitnami.
	starters = `((apache2|httpd)-foreground|apache2?ctl|run-httpd|apache/run\.sh)`
	// httpd also names hosts and folders, so it counts only as a program, or before its own arguments.
	httpd = `(apache2|httpd)`
)

var apacheProgram = regexp.MustCompile(wordStart + starters + wordEnd + "|" + commandStart + httpd + wordEnd + "|" +
	wordStart + httpd + `['"]? +(-[DXkf]|start\b)`)

// portsViaLoopback names the forwarded ports at which the app must see two different addresses. Apache's
// "Require local" admits a client that has the server's address, as each client of the forwarder would.
//
// This must not hold for other programs: RabbitMQ, for one, trusts a client if the server's address is
// on loopback. In a mesh, the connection could pass the proxy, which has its own rules for loopback.
func (i *injector) portsViaLoopback() (names []string) {
	if i.App == nil || i.redirect.container != "" {
		return nil
	}
	// An entrypoint usually runs its arguments, so those begin a line of their own.
	if !apacheProgram.MatchString(strings.Join(i.App.Command, " ") + "\n" + strings.Join(i.App.Args, " ")) {
		return nil
	}
	for _, r := range i.Routes {
		if c, _ := podplan.NamedPort(i.Pod, r.Name); c.Name == i.App.Name {
			names = append(names, r.Name)
		}
	}
	return names
}
