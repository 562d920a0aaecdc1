package service

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/podlease/podlease/internal/sidecar/apiserver"
	"github.com/podlease/podlease/internal/sidecar/config"
)

func TestTheDeprecatedKubeconfigChoosesTheAPIServer(t *testing.T) {
	var asked atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Store(true) }))
	defer server.Close()
	path := filepath.Join(t.TempDir(), "config")
	args := []string{"--lock=x", "--redis=127.0.0.1:1", "--kubeconfig=" + path}
	if _, err := config.Parse(args, nil); err == nil || !strings.Contains(err.Error(), "a file that can be read") {
		t.Errorf("error %v, want a refusal of the missing file", err)
	}
	text := "{current-context: c, contexts: [{name: c, context: {cluster: k, user: u}}], users: [{name: u}], " +
		"clusters: [{name: k, cluster: {server: '" + server.URL + "'}}]}"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	opt, err := config.Parse(args, nil)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(strings.Join(opt.Warnings, " "), "deprecated") {
		t.Errorf("warnings %q, want one about the deprecated flag", opt.Warnings)
	}
	api, err := newAPI(opt)
	if err != nil {
		t.Fatal(err)
	}
	if err := api.Do(t.Context(), apiserver.Request{Method: http.MethodGet}, nil); err != nil || !asked.Load() {
		t.Errorf("error %v, want a request at the server of the file", err)
	}
}
