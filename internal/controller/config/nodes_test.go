package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func readWithNodes(t *testing.T, list string) (File, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config.yaml")
	text := "\ufeffsidecar: {image: a, toolImage: b}\r\nwebhook: {secretName: c, dnsNames: [d]}\r\n" +
		"quorums: {eu: {nodes: " + list + "}}\r\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return readFile(path)
}

func TestPodsGetACleanListOfNodes(t *testing.T) {
	c, err := readWithNodes(t, `["\ufeffa:1, b:1,\n", "valkeys://c:1"]`)
	want := []string{"a:1", "b:1", "rediss://c:1"}
	if got := c.NodeLists()["eu"]; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestAddressWithAPasswordIsRefusedAndNotShown(t *testing.T) {
	for _, list := range []string{`["a:1,password=hunter2"]`, `["redis://:hunter2@a:1"]`} {
		_, err := readWithNodes(t, list)
		if err == nil || !strings.HasPrefix(err.Error(), "quorums.eu.nodes: ") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want an error with the field and without the password", list, err)
		}
	}
}
