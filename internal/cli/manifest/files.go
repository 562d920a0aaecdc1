package manifest

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Stdin is the name of the standard input.
const Stdin = "-"

// Files returns the files that kubectl reads for a value of --filename: a file, a directory, a
// pattern, a URL, or a list of them with commas. It also returns a directory's kustomization if that
// has no extension.
func Files(value string, recursive bool) (files []string, err error) {
	names := []string{value}
	if _, err := os.Stat(value); err != nil {
		names = strings.Split(value, ",")
	}
	for _, name := range names {
		paths := []string{name}
		if _, err := os.Stat(name); err != nil {
			if matches, _ := filepath.Glob(name); len(matches) > 0 {
				paths = matches
			}
		}
		for _, path := range paths {
			found, err := filesAt(path, recursive)
			if err != nil {
				return nil, err
			}
			files = append(files, found...)
		}
	}
	return files, nil
}

// IsKustomization reports whether Kustomize would take the file for its instructions. [Read] follows
// none of them.
func IsKustomization(file string) bool {
	return slices.Contains([]string{"kustomization.yaml", "kustomization.yml", "Kustomization"}, filepath.Base(file))
}

// ReadFile is [Read] for a name that [Files] has returned.
func ReadFile(ctx context.Context, name string) ([]metav1.Object, error) {
	switch {
	case name == Stdin:
		return Read(os.Stdin)
	case strings.HasPrefix(name, "https://"), strings.HasPrefix(name, "http://"):
		return download(ctx, name, downloadTimeout)
	}
	file, err := os.Open(name) //nolint:gosec // the user names the file
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return Read(file)
}

func filesAt(root string, recursive bool) (files []string, err error) {
	if info, err := os.Stat(root); root == Stdin || err != nil || !info.IsDir() {
		return []string{root}, nil //nolint:nilerr // opening the file gives the error
	}
	root += string(filepath.Separator) // WalkDir then follows a link to the directory
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != root && !recursive:
			return filepath.SkipDir
		case entry.IsDir():
		case slices.Contains([]string{".json", ".yaml", ".yml"}, filepath.Ext(path)), IsKustomization(path):
			files = append(files, path)
		}
		return nil
	})
	if err == nil && len(files) == 0 {
		err = errors.New("the directory has no manifest: want files that end in .json, .yaml or .yml, " +
			"or --recursive for its subdirectories")
	}
	return files, err
}
