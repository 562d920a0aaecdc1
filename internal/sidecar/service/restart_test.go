package service

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestALargeFileOfOrdersIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "orders")
	if err := os.WriteFile(path, []byte("{}"+strings.Repeat(" ", 4<<20)), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readOrders(path); err == nil || !strings.Contains(err.Error(), "larger than 4 MiB") {
		t.Errorf("error %v, want one about the size", err)
	}
}
