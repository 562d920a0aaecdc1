package webhook

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// post sends a review to a limited handler, and returns the status code.
func post(t *testing.T, handler http.Handler, review io.Reader) int {
	t.Helper()
	recorder := httptest.NewRecorder()
	handler.ServeHTTP(recorder, httptest.NewRequestWithContext(t.Context(), http.MethodPost, InjectPath, review))
	return recorder.Code
}

func TestCostlyReviewsAreRefused(t *testing.T) {
	var got string
	handler := Limited(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		raw, _ := io.ReadAll(r.Body)
		got = string(raw)
	}))
	pod := func(quantity string) string {
		return `{"spec":{"containers":[{"name":"a","resources":{"limits":{"cpu":` + quantity + `}}}]}}`
	}
	for name, tc := range map[string]struct {
		review string
		want   int
	}{
		"an ordinary Pod":     {pod(`"100m"`), http.StatusOK},
		"a small exponent":    {pod(`"1e3"`), http.StatusOK},
		"a large exponent":    {pod(`"1e999999999"`), http.StatusBadRequest},
		"a number":            {pod(`1E+999999999`), http.StatusBadRequest},
		"a field in capitals": {strings.ToUpper(pod(`"1e999999999"`)), http.StatusBadRequest},
		"many digits":         {pod(`"` + strings.Repeat("9", 1000) + `"`), http.StatusBadRequest},
		"a size limit":        {`{"emptyDir":{"sizeLimit":"1e999999999"}}`, http.StatusBadRequest},
		"a commit in a label": {`{"metadata":{"labels":{"commit":"7e1234567"}},"x":["1e999999999"]}`,
			http.StatusOK},
		"an annotation limits":      {`{"metadata":{"annotations":{"limits":"7e1234567"}}}`, http.StatusOK},
		"many commas in one string": {`{"a":"` + strings.Repeat(",", 1<<20) + `"}`, http.StatusOK},
		"many values":               {`[0` + strings.Repeat(",0", 30000) + `]`, http.StatusOK},
		"too many values":           {`[0` + strings.Repeat(",0", 50000) + `]`, http.StatusRequestEntityTooLarge},
		"many containers":           {`{"spec":{"containers":[{}` + strings.Repeat(",{}", 3000) + `]}}`, http.StatusOK},
		"too many containers": {`{"spec":{"containers":[null` + strings.Repeat(",null", 5000) + `]}}`,
			http.StatusRequestEntityTooLarge},
		"too many bytes": {`"` + strings.Repeat("x", 3<<20) + `"`, http.StatusRequestEntityTooLarge},
		"not JSON":       {"a: &b [*b]", http.StatusBadRequest},
	} {
		t.Run(name, func(t *testing.T) {
			got = ""
			if status := post(t, handler, strings.NewReader(tc.review)); status != tc.want {
				t.Errorf("status %d, want %d", status, tc.want)
			}
			if passed := got == tc.review; passed != (tc.want == http.StatusOK) {
				t.Errorf("passed to the next handler: %v", passed)
			}
		})
	}
}

func TestQuantitiesIncludeAllFieldsOfAPod(t *testing.T) {
	for _, name := range []string{"sizelimit", "divisor"} {
		if !quantities.single[name] {
			t.Errorf("%s is missing", name)
		}
	}
	for _, name := range []string{"limits", "requests", "overhead", "capacity", "allocatedresources"} {
		if !quantities.maps[name] {
			t.Errorf("%s is missing", name)
		}
	}
}

func TestLargeReviewsDoNotDelaySmallOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handler := Limited(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		slow, write := io.Pipe()
		go func() { _, _ = write.Write([]byte(`"` + strings.Repeat("x", smallReview))) }()
		large := make(chan int, 2)
		for _, body := range []io.Reader{slow, strings.NewReader(`"` + strings.Repeat("x", smallReview) + `"`)} {
			go func() { large <- post(t, handler, body) }()
			synctest.Wait()
		}
		if status := post(t, handler, strings.NewReader(`{}`)); status != http.StatusOK {
			t.Errorf("a small review gets %d", status)
		}
		if status := <-large; status != http.StatusServiceUnavailable {
			t.Errorf("the second large review gets %d, want 503", status)
		}
		write.Close()
		<-large
	})
}

func TestOnlyAFewReviewsAreDecodedAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var entered atomic.Int32
		leave := make(chan struct{})
		handler := Limited(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			entered.Add(1)
			<-leave
		}))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for range 100 {
			go handler.ServeHTTP(httptest.NewRecorder(),
				httptest.NewRequestWithContext(ctx, http.MethodPost, InjectPath, strings.NewReader(`{}`)))
			synctest.Wait()
		}
		if n := entered.Load(); n != smallPlaces {
			t.Errorf("%d reviews at a time, want %d", n, smallPlaces)
		}
		close(leave)
		synctest.Wait()
		if n := entered.Load(); n != 100 {
			t.Errorf("the next handler got %d reviews, want 100", n)
		}
	})
}

func TestABurstOfPodsDelaysNoWorkload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leave := make(chan struct{})
		defer close(leave)
		handler := Limited(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == InjectPath {
				<-leave
			}
		}))
		for _, review := range []string{`{}`, `"` + strings.Repeat("x", smallReview) + `"`} {
			for range 100 {
				go post(t, handler, strings.NewReader(review))
			}
			synctest.Wait()
			for _, path := range []string{CheckPath, StandbysPath} {
				recorder := httptest.NewRecorder()
				handler.ServeHTTP(recorder,
					httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, strings.NewReader(review)))
				if recorder.Code != http.StatusOK {
					t.Errorf("a review of %d bytes at %s gets %d, want 200", len(review), path, recorder.Code)
				}
			}
		}
	})
}

// slowReader is a client that does not read the reply.
type slowReader struct {
	http.ResponseWriter
	left <-chan struct{}
}

func (s slowReader) Write([]byte) (int, error) {
	<-s.left
	return 0, io.ErrClosedPipe
}

func TestClientsThatDoNotReadTheReplyDelayNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handler := Limited(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) }))
		leave := make(chan struct{})
		for range 100 {
			go handler.ServeHTTP(slowReader{httptest.NewRecorder(), leave},
				httptest.NewRequestWithContext(t.Context(), http.MethodPost, InjectPath, strings.NewReader(`{}`)))
		}
		synctest.Wait()
		if status := post(t, handler, strings.NewReader(`{}`)); status != http.StatusOK {
			t.Errorf("another client gets %d", status)
		}
		close(leave)
	})
}

func TestSlowReviewsDoNotBreakTheConnection(t *testing.T) {
	const transfer = 20 * time.Millisecond
	server := httptest.NewServer(limited(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-r.Context().Done():
			w.WriteHeader(http.StatusInternalServerError)
		case <-time.After(5 * transfer):
		}
	}), transfer))
	defer server.Close()
	for range 2 {
		review := `[0` + strings.Repeat(",0", smallValues) + `]`
		r, err := server.Client().Post(server.URL, "application/json", strings.NewReader(review))
		if err != nil {
			t.Fatal(err)
		}
		r.Body.Close()
		if r.StatusCode != http.StatusOK {
			t.Errorf("status %d, want 200", r.StatusCode)
		}
	}
}

// The encoding of a hook can make the reply much larger than its review.
func TestOneLargeReplyToASmallReviewWaitsForItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handler := Limited(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(make([]byte, smallReply+1))
		}))
		leave := make(chan struct{})
		go handler.ServeHTTP(slowReader{httptest.NewRecorder(), leave},
			httptest.NewRequestWithContext(t.Context(), http.MethodPost, InjectPath, strings.NewReader(`{}`)))
		synctest.Wait()
		if status := post(t, handler, strings.NewReader(`{}`)); status != http.StatusServiceUnavailable {
			t.Errorf("beside an unread reply: status %d, want 503", status)
		}

		close(leave)
		synctest.Wait()
		if status := post(t, handler, strings.NewReader(`{}`)); status != http.StatusOK {
			t.Errorf("alone: status %d, want 200", status)
		}
	})
}

func FuzzInspect(f *testing.F) {
	f.Add(`{"spec":{"containers":[{"resources":{"limits":{"cpu":"1e99"}}}],"overhead":{"x":1}}}`)
	f.Fuzz(func(t *testing.T, text string) {
		if len(text) > 4096 || inspect([]byte(text), smallValues) != nil {
			return
		}
		_ = json.Unmarshal([]byte(text), &corev1.Pod{}) // the fuzzer reports an input that hangs
	})
}
