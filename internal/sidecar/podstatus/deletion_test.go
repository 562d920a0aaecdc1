package podstatus

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
)

func TestOnlyADeletedPodWaitsForItsJob(t *testing.T) {
	const (
		deleted, tracked = `"deletionTimestamp": "2026-01-01T00:00:00Z"`, `"finalizers": ["` + jobFinalizer + `"]`
		change           = 3 * time.Second
	)
	pod := func(metadata string) func(*http.Request) *http.Response {
		return func(*http.Request) *http.Response { return answer(200, `{"metadata": {`+metadata+`}}`) }
	}
	uncounted := pod(deleted + "," + tracked)
	for name, c := range map[string]struct {
		first, then func(*http.Request) *http.Response
		wait        time.Duration
		fails       bool
	}{
		"not deleted":       {first: pod(tracked)},
		"another finalizer": {first: pod(deleted + `, "finalizers": ["example.com/keep"]`)},
		"counted":           {first: uncounted, then: pod(deleted), wait: change},
		"gone":              {first: uncounted, then: refuse(404, "NotFound", "not found"), wait: change},
		"never counted":     {first: uncounted, then: uncounted, wait: countLimit, fails: true},
		"no API server":     {first: noReply, then: noReply, wait: slowPatchTimeout, fails: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			api, start := newFakeAPIServer(), time.Now()
			api.setFault(c.first)
			defer time.AfterFunc(change-time.Millisecond, func() { api.setFault(c.then) }).Stop()
			p, err := New(Config{API: api.client(t), Pod: ownPod, Log: logr.Discard()})
			if err != nil {
				t.Fatal(err)
			}
			err = p.AwaitCount(t.Context())
			if waited := time.Since(start); waited != c.wait || (err != nil) != c.fails {
				t.Errorf("%s: error %v after %v, want an error = %v after %v", name, err, waited, c.fails, c.wait)
			}
		})
	}
}
