// Package imageconfig reads from a registry how an image starts and stops its program.
package imageconfig

import (
	"context"
	"fmt"
	"slices"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	registryv1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/podlease/podlease/internal/cli/adopt"
)

// maxConfig is in bytes. Usual configurations have a few thousand.
const maxConfig = 4 << 20

// Read returns the image's configuration for each of the architectures that it has for Linux. It
// uses the credentials of docker login or podman login, and downloads no layer.
func Read(ctx context.Context, image string, architectures []string) ([]adopt.ImageConfig, error) {
	ref, err := name.ParseReference(image)
	if err != nil {
		return nil, err
	}
	found, err := remote.Get(ref, remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain),
		remote.WithUserAgent("podlease"))
	if err != nil {
		return nil, err
	}
	images, err := imagesOf(found, architectures)
	if err != nil {
		return nil, err
	}
	var configs []adopt.ImageConfig
	for _, image := range images {
		config, err := configOf(image)
		if err != nil {
			return nil, err
		}
		configs = append(configs, config)
	}
	return configs, nil
}

// imagesOf returns at least one image. Of an index, it returns the first for each architecture.
func imagesOf(found *remote.Descriptor, architectures []string) (images []registryv1.Image, err error) {
	if !found.MediaType.IsIndex() {
		image, err := found.Image()
		return []registryv1.Image{image}, err
	}

	index, err := found.ImageIndex()
	if err != nil {
		return nil, err
	}
	list, err := index.IndexManifest()
	if err != nil {
		return nil, err
	}

	for n, d := range list.Manifests {
		if d.Platform == nil && d.MediaType.IsImage() { // OCI makes the platform optional
			if list.Manifests[n].Platform, err = platformOf(index, d); err != nil {
				return nil, err
			}
		}
	}

	for _, architecture := range architectures {
		n := slices.IndexFunc(list.Manifests, func(d registryv1.Descriptor) bool {
			return d.Platform != nil && d.Platform.OS == "linux" && d.Platform.Architecture == architecture
		})
		if n < 0 {
			continue
		}
		image, err := index.Image(list.Manifests[n].Digest)
		if err != nil {
			return nil, err
		}
		images = append(images, image)
	}

	if len(images) == 0 {
		return nil, fmt.Errorf("it is not built for Linux on any of %v", architectures)
	}
	return images, nil
}

func platformOf(index registryv1.ImageIndex, d registryv1.Descriptor) (*registryv1.Platform, error) {
	image, err := index.Image(d.Digest)
	if err != nil {
		return nil, err
	}
	file, err := configFile(image)
	if err != nil {
		return nil, err
	}
	return file.Platform(), nil
}

func configFile(image registryv1.Image) (*registryv1.ConfigFile, error) {
	manifest, err := image.Manifest()
	if err != nil {
		return nil, err
	}
	if size := manifest.Config.Size; size < 0 || size > maxConfig {
		return nil, fmt.Errorf("its configuration has %d bytes: want at most %d", size, maxConfig)
	}
	return image.ConfigFile()
}

func configOf(image registryv1.Image) (adopt.ImageConfig, error) {
	file, err := configFile(image)
	if err != nil {
		return adopt.ImageConfig{}, err
	}
	return adopt.ImageConfig{
		Architecture: file.Architecture, Env: file.Config.Env,
		Entrypoint: file.Config.Entrypoint, Cmd: file.Config.Cmd, StopSignal: file.Config.StopSignal,
	}, nil
}
