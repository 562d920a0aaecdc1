package manifest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestADownloadIsBounded(t *testing.T) {
	const service = "{apiVersion: v1, kind: Service, metadata: {name: shop}}\n"
	routes := http.NewServeMux()
	routes.Handle("/moved", http.RedirectHandler("/service", http.StatusFound))
	routes.Handle("/loop", http.RedirectHandler("/loop", http.StatusFound))
	routes.HandleFunc("/service", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, service) })
	routes.HandleFunc("/stalls", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, service)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	routes.HandleFunc("/cut", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "1000")
		fmt.Fprint(w, service)
	})
	routes.HandleFunc("/endless", func(w http.ResponseWriter, _ *http.Request) {
		for spaces, err := []byte(strings.Repeat(" ", 1<<20)), error(nil); err == nil; {
			_, err = w.Write(spaces)
		}
	})
	server := httptest.NewServer(routes)
	defer server.Close()

	if objects, err := ReadFile(t.Context(), server.URL+"/moved"); err != nil || len(objects) != 1 {
		t.Errorf("got %v and %v, want the Service", objects, err)
	}
	for _, tc := range []struct {
		path  string
		limit time.Duration
		want  string
	}{
		{"/missing", time.Hour, "status 404"},
		{"/loop", time.Hour, "10 redirects"},
		{"/cut", time.Hour, "unexpected EOF"},
		{"/endless", time.Hour, "at most 64 MiB"},
		{"/stalls", 200 * time.Millisecond, "not ended within 200ms"},
	} {
		_, err := download(t.Context(), server.URL+tc.path+"?key=secret", tc.limit)
		if err == nil || !strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q without the URL", tc.path, err, tc.want)
		}
	}
}
