package main

import (
	"context"
	"errors"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/journal"
)

// This file has an app with everyday faults. A test orders each with a file in /journal.
//
//	app shop        works and serves; needs its database to start, but survives a later outage
//	app check       is its readiness probe as a command
//	app exporter    is a second container

const (
	// requestTime limits the shop to ten requests a second. It also serves clients that have given up.
	requestTime = 100 * time.Millisecond
	// slowTime is longer than the forwarder lets a request finish while another client waits.
	slowTime = 20 * time.Second
)

// applies reports whether an order is in force.
func applies(order string) bool {
	_, err := os.Stat("/journal/" + order)
	return err == nil
}

// take returns the duration in an order, and removes the order, so that no other start gets it.
func take(order string) (d time.Duration, ok bool) {
	text, _ := os.ReadFile("/journal/" + order)
	d, err := time.ParseDuration(string(text))
	return d, err == nil && os.Remove("/journal/"+order) == nil
}

type shop struct {
	busy, hangs atomic.Bool
	thread      sync.Mutex
}

func runShop(ctx context.Context) error {
	if applies("outage") || applies("late-database") && os.Getenv("VERSION") != "" {
		return errors.New("the database is away")
	}
	s, began := &shop{}, boottime.Now()
	defer note(began, journal.Stopped, "")
	shutdown := listen(":8080", s)
	for ; ctx.Err() == nil; time.Sleep(step) {
		if _, ok := take("crash"); ok {
			return errors.New("a crash was ordered")
		}
		if _, ok := take("hang"); ok {
			s.hangs.Store(true)
			select {}
		}
		if length, ok := take("long-job"); ok {
			s.busy.Store(true)
			note(began, journal.Began, "")
			time.Sleep(length)
			note(began, journal.Ended, "")
			s.busy.Store(false)
		}
		if !applies("outage") {
			note(began, journal.Tick, "")
		}
	}
	return shutdown()
}

func (s *shop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case s.hangs.Load():
		select {}
	case r.URL.Path == "/live":
	case r.URL.Path == "/stream":
		stream(w, r)
	case r.URL.Path == "/slow":
		time.Sleep(slowTime)
	case applies("outage"), s.busy.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	default:
		s.thread.Lock()
		defer s.thread.Unlock()
		if r.URL.Path != "/ready" { // the probe only waits for its turn
			time.Sleep(requestTime)
		}
	}
}

func runExporter(ctx context.Context) error {
	shutdown := listen(":9100", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if applies(os.Getenv("HOSTNAME")) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	<-ctx.Done()
	return shutdown()
}

// listen serves until shutdown, which lets the open requests finish.
func listen(address string, handler http.Handler) (shutdown func() error) {
	server := http.Server{Addr: address, ReadHeaderTimeout: time.Minute, Handler: handler}
	go func() {
		if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
			fail(err)
		}
	}()
	return func() error { return server.Shutdown(context.Background()) }
}
