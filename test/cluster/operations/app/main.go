// Command app is the workload of test/cluster/operations. It notes its work in /journal/log, and answers
// each request on port 8080.
//
//	app work    works until SIGTERM
//	app ask     works while its sidecar says that the Pod is active
//	app job     works for 15 s, and also exits with code 0 if SIGTERM interrupts that
//
// It listens $START seconds after its start. At SIGTERM, it closes the listener, and works for $STOP
// seconds more.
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
	journal, err := os.OpenFile("/journal/log", os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	go serve(ctx)
	working, end := context.WithCancel(context.Background())
	defer end()
	context.AfterFunc(ctx, func() { time.AfterFunc(seconds("STOP"), end) })

	// A writer is a Pod during one unbroken time of work.
	for began := boottime.Now(); working.Err() == nil; time.Sleep(step) {
		if kind == "ask" && !active(ctx) {
			began = boottime.Now()
			continue
		}
		now, finished := boottime.Now(), "-"
		if job := os.Getenv("JOB"); kind == "job" && now > began+jobTime {
			finished = job[strings.LastIndex(job, "-")+1:]
			end()
		}
		_, err := fmt.Fprintln(journal, int64(now), os.Getenv("WORKLOAD"),
			fmt.Sprint(os.Getenv("HOSTNAME"), "/", began.Milliseconds()), finished)
		if err != nil {
			return err
		}
	}
	return nil
}

func seconds(variable string) time.Duration {
	d, err := time.ParseDuration(os.Getenv(variable) + "s")
	if err != nil {
		fail(err)
	}
	return d
}

func serve(ctx context.Context) {
	server := http.Server{Addr: ":8080", ReadHeaderTimeout: time.Second,
		Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	context.AfterFunc(ctx, func() { _ = server.Shutdown(context.Background()) })
	time.Sleep(seconds("START"))
	if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		fail(err)
	}
}

func active(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, os.Getenv("PODLEASE_URL")+"/leader", nil)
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
