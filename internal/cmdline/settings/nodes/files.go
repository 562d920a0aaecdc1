package nodes

import (
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/podlease/podlease/internal/base/textfile"
)

// maxFileSize bounds a file with credentials or certificates, in bytes.
const maxFileSize = 4 << 20

// files reads a regular file each time, so that the next connection uses a changed Secret. It
// reads a pipe once, when the program checks its settings.
type files struct {
	mu    sync.Mutex
	pipes map[string]string // bytes by path
}

// read returns the text of a file. trimmed says that the file has more bytes than that.
func (f *files) read(path string) (text string, trimmed bool, err error) {
	content, err := f.content(path)
	text = textfile.Decode(content)
	return text, text != content, err
}

func (f *files) content(path string) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if content, ok := f.pipes[path]; ok {
		return content, nil
	}
	file, err := os.Open(path) //nolint:gosec // the path is a setting
	if err != nil {
		return "", err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxFileSize+1))
	if err != nil {
		return "", err
	}
	if len(data) > maxFileSize {
		return "", fmt.Errorf("%s: the file is larger than %d MiB", path, maxFileSize>>20)
	}
	if info, err := file.Stat(); err == nil && !info.Mode().IsRegular() {
		f.pipes[path] = string(data)
	}
	return string(data), nil
}
