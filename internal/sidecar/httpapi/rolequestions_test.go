package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/sidecar/httpapi"
)

func TestOnlyAnAppsQuestionCountsAsAsked(t *testing.T) {
	for _, c := range []struct {
		path, header, value string
		want                bool
	}{
		{path: "/leader", want: true},
		{path: "/", want: true},
		{path: "/elector", want: true},
		{path: "/v1/leadership?watch=true", want: true},
		{path: "/v1/step-down", want: true},
		{path: "/metrics"},
		{path: "/livez"},
		{path: "/unknown"},
		{path: "/leader", header: "User-Agent", value: "kube-probe/1.36"},
		{path: "/v1/leadership", header: "X-Forwarded-Uri", value: "/api/v1/namespaces/a/pods/b/proxy/v1/leadership"},
		{path: "/v1/drain", header: sidecarclient.HookHeader, value: "true"},
	} {
		h := httpapi.NewHandler(newFakeCandidate(activeLeadership()), nil)
		request(h.NoteQuestions(http.NotFoundHandler()), http.MethodGet, c.path, func(r *http.Request) {
			r.Header.Set(c.header, c.value)
		})
		body := request(h, http.MethodGet, "/readyz").Body.Bytes()
		if asked := decode[sidecarclient.Checks](t, body).Asked; asked == nil || *asked != c.want {
			t.Errorf("after %+v, /readyz is %s", c, body)
		}
	}
}
