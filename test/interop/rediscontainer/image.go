package rediscontainer

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"time"

	"github.com/moby/moby/client"

	"github.com/podlease/podlease/internal/testkit/redistest"
)

const (
	// localImage is built from this machine's redis-server, so the tests need no registry.
	localImage = "podlease-test/redis:local"
	// publicImage is used if the daemon has it, or if this machine has no redis-server.
	publicImage = "redis:7-alpine"
	// pullTimeout bounds the pull. An unreachable registry answers soon, or never.
	pullTimeout = time.Minute
)

// image returns the name of an image that the daemon has.
func image(ctx context.Context, docker *client.Client) (string, error) {
	for _, name := range []string{publicImage, localImage} {
		if _, err := docker.ImageInspect(ctx, name); err == nil {
			return name, nil
		}
	}
	program, err := exec.LookPath(redistest.Program())
	if err != nil {
		return publicImage, pullImage(ctx, docker)
	}
	return localImage, buildImage(ctx, docker, program)
}

func pullImage(ctx context.Context, docker *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	progress, err := docker.ImagePull(ctx, publicImage, client.ImagePullOptions{})
	if err != nil {
		return err
	}
	defer progress.Close()
	return progress.Wait(ctx)
}

// buildImage imports redis-server with its libraries as an image.
func buildImage(ctx context.Context, docker *client.Client, program string) error {
	root, err := packProgram(ctx, program)
	if err != nil {
		return err
	}
	result, err := docker.ImageImport(ctx, client.ImageImportSource{Source: root, SourceName: "-"}, localImage,
		client.ImageImportOptions{Changes: []string{"ENV PATH=/usr/local/bin"}})
	if err != nil {
		return err
	}
	defer result.Close()
	_, err = io.Copy(io.Discard, result)
	return err
}

// packProgram returns a tar archive of a file system with a program and its libraries.
func packProgram(ctx context.Context, program string) (io.Reader, error) {
	program, err := filepath.EvalSymlinks(program)
	if err != nil {
		return nil, err
	}
	out, err := exec.CommandContext(ctx, "ldd", program).Output()
	if err != nil {
		return nil, fmt.Errorf("libraries of %s: %w", program, err)
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, dir := range []string{"data/", "tmp/"} {
		if err := w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: dir, Mode: 0o1777}); err != nil {
			return nil, err
		}
	}
	if err := addFile(w, "usr/local/bin/redis-server", program); err != nil {
		return nil, err
	}
	for _, library := range regexp.MustCompile(`/\S+`).FindAllString(string(out), -1) {
		if err := addFile(w, path.Join(".", library), library); err != nil {
			return nil, err
		}
	}
	return &archive, w.Close()
}

func addFile(w *tar.Writer, name, file string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(data))}); err != nil {
		return err
	}
	_, err = w.Write(data)
	return err
}
