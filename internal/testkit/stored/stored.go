// Package stored has data that earlier commits have written, so that tests can open it without building
// those commits. Each file of testdata lies in the folder of the commit that has written it. Never edit
// one: testdata/README.md says how to add a format.
package stored

import (
	"embed"
	"io/fs"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"sigs.k8s.io/yaml"
)

//go:embed testdata
var files embed.FS

// Read returns a file, such as 17816d3/pod.yaml.
func Read(tb testing.TB, name string) []byte {
	tb.Helper()
	text, err := files.ReadFile("testdata/" + name)
	if err != nil {
		tb.Fatal(err)
	}
	return text
}

// Folder returns a folder, such as 17816d3/volume.
func Folder(tb testing.TB, name string) fs.FS {
	tb.Helper()
	folder, err := fs.Sub(files, "testdata/"+name)
	if err != nil {
		tb.Fatal(err)
	}
	return folder
}

// Object decodes a file of YAML or JSON.
func Object[T any](tb testing.TB, name string) *T {
	tb.Helper()
	object := new(T)
	if err := yaml.Unmarshal(Read(tb, name), object); err != nil {
		tb.Fatalf("decode %s: %v", name, err)
	}
	return object
}

// Key is a key of a Redis server.
type Key struct {
	Key   string `json:"key"`
	Value string `json:"value"`
	TTLMs int64  `json:"ttlMs"` // -1 if the key does not expire
}

// Keys returns the keys of a Redis server, in the order of their names.
func Keys(tb testing.TB, name string) []Key {
	tb.Helper()
	return *Object[[]Key](tb, name)
}

// Restore writes keys to a server. Those that expire outlast the test.
func Restore(tb testing.TB, server *redis.Client, keys ...Key) {
	tb.Helper()
	for _, k := range keys {
		var life time.Duration
		if k.TTLMs > 0 {
			life = time.Hour
		}
		if err := server.Set(tb.Context(), k.Key, k.Value, life).Err(); err != nil {
			tb.Fatal(err)
		}
	}
}
