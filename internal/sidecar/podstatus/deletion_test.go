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
		"never counted":     {first: uncounted, then: uncounted, wait: deletionLimit, fails: true},
		"no API server":     {first: noReply, then: noReply, wait: deletionLimit, fails: true},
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

func TestAFailedRequestEndsNoQuestionAboutADeletion(t *testing.T) {
	const uncounted = `{"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z", "deletionGracePeriodSeconds": 7, ` +
		`"finalizers": ["` + jobFinalizer + `"]}}`
	busy := func(r *http.Request) *http.Response {
		response := refuse(429, "TooManyRequests", "try again later")(r)
		response.Header.Set("Retry-After", "1")
		return response
	}
	for name, fault := range map[string]func(*http.Request) *http.Response{
		"429": busy, "500": refuse(500, "InternalError", "etcd"), "403": refuse(403, "Forbidden", "starting"),
		"no reply": noReply,
	} {
		synctest.Test(t, func(t *testing.T) {
			api := newFakeAPIServer()
			failOnce := func() {
				api.setFault(fault)
				time.AfterFunc(time.Millisecond, func() {
					api.setFault(func(*http.Request) *http.Response { return answer(200, uncounted) })
				})
			}
			p, err := New(Config{API: api.client(t), Pod: ownPod, Log: logr.Discard()})
			if err != nil {
				t.Fatal(err)
			}
			failOnce()
			if deleted, grace, err := p.Deletion(t.Context()); !deleted || grace != 7*time.Second {
				t.Errorf("%s: deleted %t with %v, error %v, want a deletion with 7s", name, deleted, grace, err)
			}
			failOnce()
			start := time.Now()
			if err := p.AwaitCount(t.Context()); time.Since(start) != deletionLimit {
				t.Errorf("%s: the wait for the Job has ended after %v: %v", name, time.Since(start), err)
			}
		})
	}
}

func TestAMissingRightDelaysThePodsEndByLessThanASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, start := newFakeAPIServer(), time.Now()
		api.setFault(refuse(403, "Forbidden", "no right"))
		p, err := New(Config{API: api.client(t), Pod: ownPod, Log: logr.Discard()})
		if err != nil {
			t.Fatal(err)
		}
		if err := p.AwaitCount(t.Context()); err == nil || time.Since(start) >= time.Second {
			t.Errorf("error %v after %v, want the refusal within a second", err, time.Since(start))
		}
	})
}
