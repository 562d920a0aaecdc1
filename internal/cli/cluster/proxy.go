package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
)

// maxReply bounds the reply of a Pod, in bytes.
const maxReply = 1 << 20

// proxyURL returns the address of a Pod's port at the API server.
func (c *Cluster) proxyURL(namespace, pod, port string) string {
	url := c.Request(http.MethodGet, Pods, namespace).SubResource("proxy").Name(pod + ":" + port).URL()
	url.RawQuery = "" // the client adds its timeout, which the Pod would get and refuse
	return url.String()
}

// Get returns the body of a Pod's response to GET. The request goes through the API server, which
// needs the right to get pods/proxy. A refusal of the API server is an *apierrors.StatusError.
func (c *Cluster) Get(ctx context.Context, namespace, pod, port, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.proxyURL(namespace, pod, port)+"/"+path, http.NoBody)
	if err != nil {
		return nil, err
	}
	response, err := podProxy{c.http}.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}

// podProxy sends requests to Pods through the API server.
type podProxy struct{ client sidecarclient.Doer }

// Do returns the Pod's response, or the API server's refusal as an *apierrors.StatusError.
func (p podProxy) Do(request *http.Request) (*http.Response, error) {
	response, err := p.client.Do(request)
	switch {
	case err != nil && request.Context().Err() != nil:
		return nil, context.Cause(request.Context())
	case err != nil:
		return nil, sidecarclient.WithoutURL(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxReply))
	if err != nil {
		return nil, fmt.Errorf("incomplete reply: %w", err)
	}
	var refusal metav1.Status
	if response.StatusCode >= http.StatusBadRequest && json.Unmarshal(body, &refusal) == nil && refusal.Kind == "Status" {
		return nil, &apierrors.StatusError{ErrStatus: refusal}
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}
