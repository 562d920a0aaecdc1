package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/testkit/child"

	. "github.com/onsi/gomega"
)

// openTerminal returns a pseudo-terminal of 20 columns, and what has been written to it.
func openTerminal(t *testing.T) (terminal *os.File, screen *child.Output) {
	g := NewWithT(t)
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	g.Expect(err).NotTo(HaveOccurred())
	master := os.NewFile(uintptr(fd), "ptmx")
	t.Cleanup(func() { master.Close() })
	g.Expect(unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)).To(Succeed())
	g.Expect(unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 20})).To(Succeed())
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	g.Expect(err).NotTo(HaveOccurred())
	terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { terminal.Close() })
	screen = &child.Output{}
	go func() { _, _ = io.Copy(screen, master) }()
	return terminal, screen
}

func TestOnlyATerminalShowsTheProgressOfASlowCommand(t *testing.T) {
	t.Parallel()
	g := NewWithT(t)
	release, asked := make(chan struct{}), make(chan struct{}, 3)
	slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- struct{}{}
		select {
		case <-release:
		case <-r.Context().Done():
		}
		fmt.Fprint(w, `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web"},
"spec":{"template":{"spec":{"containers":[{"name":"app","command":["/app"]}]}}}}`)
	}))
	t.Cleanup(slow.Close)
	start := func(ctx context.Context, stdout, stderr io.Writer) <-chan int {
		code := make(chan int, 1)
		args := []string{"podlease", "adopt", "-f", slow.URL, "--stop-signal=TERM", "-o=json"}
		go func() { code <- Run(ctx, "", args, nil, stdout, stderr) }()
		<-asked
		return code
	}

	file, err := os.Create(t.TempDir() + "/output")
	g.Expect(err).NotTo(HaveOccurred())
	defer file.Close()
	toFile := start(t.Context(), file, file)
	terminal, screen := openTerminal(t)
	toTerminal := start(t.Context(), terminal, terminal)
	other, otherScreen := openTerminal(t)
	ctx, ctrlC := context.WithCancel(t.Context())
	var stdout strings.Builder
	interrupted := start(ctx, &stdout, other)

	const shown = `^(\rreading file 1 of 1)+\r {19}\r` // cut to the terminal's width, and then erased
	g.Eventually(screen.String, time.Minute).ShouldNot(BeEmpty())
	g.Eventually(otherScreen.String, time.Minute).ShouldNot(BeEmpty())
	ctrlC()
	<-interrupted
	g.Eventually(otherScreen.String, time.Minute).Should(MatchRegexp(shown + `podlease: .*\r\n$`))
	g.Expect(stdout.String()).To(BeEmpty())

	close(release)
	<-toTerminal
	<-toFile
	g.Eventually(screen.String, time.Minute).Should(MatchRegexp(shown + `\{.*\}\r\n$`))
	g.Expect(os.ReadFile(file.Name())).To(MatchRegexp(`^\{.*\}\n$`))

	quick, quickScreen := openTerminal(t)
	<-start(t.Context(), quick, quick)
	g.Eventually(quickScreen.String, time.Minute).Should(MatchRegexp(`^\{.*\}\r\n$`))
}
