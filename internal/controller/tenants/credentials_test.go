package tenants

import (
	"encoding/json"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestTrimSecretMakesLargeSecretsSmall(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	secret, err := TrimSecret(&corev1.Secret{Data: map[string][]byte{"password": []byte(long), long: nil},
		ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{"a": long}}})
	if text, _ := json.Marshal(secret); err != nil || len(text) > 1<<10 {
		t.Errorf("%d bytes of a Secret are cached, %v", len(text), err)
	}
}
