// Package podinfo reads the metadata of the sidecar's Pod from a downward-API volume.
package podinfo

import (
	"bufio"
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/go-logr/logr"
)

// repeatInterval is how often Poll reports files that have not changed. If a client changes a
// label and changes it back before the kubelet writes the file, the file stays the same.
const repeatInterval = 10 * time.Second

// Pod is the Pod's metadata. It may be older than what the API server has.
type Pod struct {
	Annotations, Labels map[string]string
}

// Watch reads the downward-API files annotations and labels in a directory. The kubelet writes
// them.
type Watch struct {
	Dir string
	Log logr.Logger

	files      [2]fs.FileInfo // of the last report
	reportedAt time.Time
	failing    bool
}

// Poll returns the content of the files and true after each change, and every repeatInterval.
// Otherwise it needs only a stat of both files, which works on every kind of volume. It logs the
// first of consecutive errors.
func (w *Watch) Poll() (p Pod, changed bool) {
	files, err := w.stat()
	sameFiles := err == nil && unchanged(files[0], w.files[0]) && unchanged(files[1], w.files[1])
	if sameFiles && time.Since(w.reportedAt) < repeatInterval {
		return p, false
	}
	if err == nil {
		p.Annotations, err = readDownward(filepath.Join(w.Dir, "annotations"))
	}
	if err == nil {
		p.Labels, err = readDownward(filepath.Join(w.Dir, "labels"))
	}
	if err == nil {
		w.files = files
		w.reportedAt = time.Now()
	} else if !w.failing {
		w.Log.Error(err, "downward API files are unreadable: the sidecar ignores changes of annotations and of the "+
			"role label until it can read them", "dir", w.Dir)
	}
	w.failing = err != nil
	return p, err == nil
}

func (w *Watch) stat() (files [2]fs.FileInfo, err error) {
	for i, name := range []string{"annotations", "labels"} {
		files[i], err = os.Stat(filepath.Join(w.Dir, name))
		if err != nil {
			return files, fmt.Errorf("podinfo: %w", err)
		}
	}
	return files, nil
}

// unchanged compares two results of stat. For each change, the kubelet writes a new file and
// moves a link to it.
func unchanged(a, b fs.FileInfo) bool {
	return b != nil && os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size()
}

func readDownward(path string) (map[string]string, error) {
	raw, err := os.ReadFile(path) //nolint:gosec // the user names the directory
	if err != nil {
		return nil, fmt.Errorf("podinfo: %w", err)
	}
	values, err := parseDownward(raw)
	if err != nil {
		return nil, fmt.Errorf("podinfo file %s: %w", path, err)
	}
	return values, nil
}

// parseDownward parses lines of key="value". The kubelet quotes values like Go's %q.
func parseDownward(raw []byte) (map[string]string, error) {
	values := map[string]string{}
	lines := bufio.NewScanner(bytes.NewReader(raw))
	lines.Buffer(nil, len(raw)+1)
	for lines.Scan() {
		if lines.Text() == "" {
			continue
		}
		key, quoted, found := strings.Cut(lines.Text(), "=")
		value, err := strconv.Unquote(quoted)
		if !found || err != nil {
			return nil, fmt.Errorf("line %.80q: want key=\"value\"", lines.Text())
		}
		values[key] = value
	}
	return values, lines.Err()
}
