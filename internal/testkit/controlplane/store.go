package controlplane

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes/scheme"
)

// mostPuts is the number of operations that etcd accepts in one transaction.
const mostPuts = 128

// StorePods writes Pods to etcd. It is a hundred times as fast as creating them, because it does
// not involve the API server, its webhooks and its policies. The Pods must have a namespace, a name
// and a UID.
func (s *Server) StorePods(ctx context.Context, pods []*corev1.Pod) error {
	type put struct {
		Key   []byte `json:"key"`
		Value []byte `json:"value"`
	}
	type operation struct {
		Put put `json:"requestPut"`
	}

	encoder := protobuf.NewSerializer(scheme.Scheme, scheme.Scheme)
	for some := range slices.Chunk(pods, mostPuts) {
		var operations []operation
		for _, pod := range some {
			pod.ResourceVersion = "" // the API server takes it from etcd
			pod.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Pod"))
			value, err := runtime.Encode(encoder, pod)
			if err != nil {
				return fmt.Errorf("encode Pod %s/%s: %w", pod.Namespace, pod.Name, err)
			}
			key := "/registry/pods/" + pod.Namespace + "/" + pod.Name
			operations = append(operations, operation{put{[]byte(key), value}})
		}

		if err := s.commit(ctx, map[string]any{"success": operations}); err != nil {
			return err
		}
	}
	return nil
}

// commit sends a transaction to etcd's JSON gateway.
func (s *Server) commit(ctx context.Context, transaction any) error {
	body, err := json.Marshal(transaction)
	if err != nil {
		return err
	}
	url := s.env.ControlPlane.Etcd.URL.String() + "/v3/kv/txn"
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("etcd: %s: %s", response.Status, text)
	}
	return err
}
