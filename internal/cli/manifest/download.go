package manifest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// downloadTimeout bounds the request, its redirects and the whole answer.
const downloadTimeout = 30 * time.Second

func download(ctx context.Context, address string, limit time.Duration) (objects []metav1.Object, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the download has not ended within %v", limit))
	defer cancel()
	objects, err = get(ctx, address)
	if err != nil && ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return nil, failed.Err // the caller names the URL, without its password
	}
	return objects, err
}

func get(ctx context.Context, address string) ([]metav1.Object, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the server answers with status %d: want 200 and a manifest", response.StatusCode)
	}
	return Read(response.Body)
}
