// Command app is the workload of test/cluster/operations. It notes its work in /journal/log, and answers
// each request on port 8080.
//
//	app work    works until SIGTERM
//	app ask     works while its sidecar says that the Pod is active
//	app job     works for 15 s, and also exits with code 0 if SIGTERM interrupts that
//	app crash   never listens, and fails after 5 s, when its Pod has had the label
//
// It listens $START seconds after its start. At SIGTERM, it closes the listener, and works for $STOP
// seconds more. The commands of shop.go have faults instead.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/journal"
)

const (
	step    = 200 * time.Millisecond
	jobTime = 15 * time.Second
)

func main() {
	if err := run(os.Args[1]); err != nil {
		fail(err)
	}
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

func run(kind string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	switch kind {
	case "shop":
		return runShop(ctx)
	case "exporter":
		return runExporter(ctx)
	case "crash":
		time.Sleep(5 * time.Second)
		return errors.New("this release is broken")
	case "check":
		if !answers(ctx, "http://127.0.0.1:8080/ready", time.Minute) {
			return errors.New("the shop is not ready")
		}
		return nil
	}
	go serve(ctx)
	working, end := context.WithCancel(context.Background())
	defer end()
	context.AfterFunc(ctx, func() { time.AfterFunc(seconds("STOP"), end) })

	for began := boottime.Now(); working.Err() == nil; time.Sleep(step) {
		if kind == "ask" && !answers(ctx, os.Getenv("PODLEASE_URL")+"/leader", time.Second) {
			began = boottime.Now()
			continue
		}
		note(began, journal.Tick, "")
		if job := os.Getenv("JOB"); kind == "job" && boottime.Now() > began+jobTime {
			note(began, journal.Ended, job[strings.LastIndex(job, "-")+1:])
			end()
		}
	}
	return nil
}

// note writes to the journal. began is the start of this unbroken time of work.
func note(began time.Duration, word journal.Word, job string) {
	log, err := os.OpenFile("/journal/log", os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		fail(err)
	}
	writer := fmt.Sprint(os.Getenv("HOSTNAME"), "/", began.Milliseconds())
	_, err = fmt.Fprintln(log, journal.Note{At: boottime.Now(), Writer: writer, Word: word, Job: job})
	if err := errors.Join(err, log.Close()); err != nil {
		fail(err)
	}
}

func seconds(variable string) time.Duration {
	d, err := time.ParseDuration(os.Getenv(variable) + "s")
	if err != nil {
		fail(err)
	}
	return d
}

func serve(ctx context.Context) {
	routes := http.NewServeMux()
	routes.HandleFunc("/", func(http.ResponseWriter, *http.Request) {})
	routes.HandleFunc("/stream", stream)
	server := http.Server{Addr: ":8080", ReadHeaderTimeout: time.Second, Handler: routes}
	context.AfterFunc(ctx, func() { _ = server.Shutdown(context.Background()) })
	time.Sleep(seconds("START"))
	if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		fail(err)
	}
}

// stream answers until its client leaves, even after SIGTERM.
func stream(w http.ResponseWriter, r *http.Request) {
	for r.Context().Err() == nil {
		fmt.Fprint(w, ".")
		_ = http.NewResponseController(w).Flush() // an error also ends the context
		time.Sleep(step)
	}
}

func answers(ctx context.Context, url string, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return false
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	return response.StatusCode == http.StatusOK
}
