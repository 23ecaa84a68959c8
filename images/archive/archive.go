// Package archive writes container images as docker-archive tar files, the form that
// `ctr images import`, `docker load` and `podman load` read, and indexes of several architectures
// as OCI archives. It needs no container engine.
//
// The same input gives the same bytes: entries are sorted, times are the epoch.
//
// Formats: the "combined image JSON + layer tars" of the image specification v1.2
// (github.com/moby/moby: image/spec/v1.2.md), and the OCI image layout
// (github.com/opencontainers/image-spec: image-layout.md).
package archive

import (
	"archive/tar"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// Image is the content of one archive.
type Image struct {
	Name         string   // image reference with its tag, as used in manifests
	Aliases      []string // further references to the same image
	Architecture string   // as GOARCH; empty for that of this machine
	Layers       []Layer
	Entrypoint   []string
	Cmd          []string
	Env          []string // NAME=value; PATH is set when it is not given
	Labels       map[string]string
}

// WriteFile writes the image to path, replacing it only when the whole archive is written.
func WriteFile(path string, image Image) error {
	return replaceFile(path, func(w io.Writer) error { return Write(w, image) })
}

// replaceFile replaces path with the output of write, unless write fails.
func replaceFile(path string, write func(io.Writer) error) (err error) {
	out, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return fmt.Errorf("create image archive %s: %w", path, err)
	}
	defer func() {
		if err != nil {
			os.Remove(out.Name())
		}
	}()
	if err := write(out); err != nil {
		out.Close()
		return err
	}
	if err := out.Close(); err != nil {
		return fmt.Errorf("write image archive %s: %w", path, err)
	}
	if err := os.Rename(out.Name(), path); err != nil {
		return fmt.Errorf("move the image archive into place: %w", err)
	}
	return nil
}

// Write writes the image's archive. It does not use tarball.MultiRefWrite, which lists an image's names in random order.
func Write(w io.Writer, image Image) error {
	config, err := json.Marshal(configOf(image))
	if err != nil {
		return fmt.Errorf("encode config of image %s: %w", image.Name, err)
	}
	entry := tarball.Descriptor{
		Config: fmt.Sprintf("%x.json", sha256.Sum256(config)), RepoTags: append([]string{image.Name}, image.Aliases...),
	}
	var layers []File
	for _, layer := range image.Layers {
		entry.Layers = append(entry.Layers, layer.Digest+".tar")
		layers = append(layers, File{Target: layer.Digest + ".tar", Source: layer.Path})
	}
	manifest, err := json.Marshal(tarball.Manifest{entry})
	if err != nil {
		return fmt.Errorf("encode manifest of image %s: %w", image.Name, err)
	}
	return writeTar(w, append([]File{{Target: "manifest.json", Data: manifest}, {Target: entry.Config, Data: config}}, layers...))
}

func configOf(image Image) *v1.ConfigFile {
	created := v1.Time{Time: epoch().UTC()}
	config := &v1.ConfigFile{
		Architecture: cmp.Or(image.Architecture, runtime.GOARCH), OS: "linux", Created: created,
		Config: v1.Config{
			Env:        append([]string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}, image.Env...),
			Entrypoint: image.Entrypoint, Cmd: image.Cmd, Labels: image.Labels,
		},
		RootFS: v1.RootFS{Type: "layers"},
	}
	for _, layer := range image.Layers {
		config.RootFS.DiffIDs = append(config.RootFS.DiffIDs, v1.Hash{Algorithm: "sha256", Hex: layer.Digest})
		config.History = append(config.History, v1.History{Created: created, CreatedBy: layer.CreatedBy})
	}
	return config
}

// writeTar writes the files of an archive, in their order and with mode 0644.
func writeTar(w io.Writer, files []File) error {
	tw := tar.NewWriter(w)
	for _, file := range files {
		file.Mode = 0o644
		if err := addFile(tw, file.Target, file); err != nil {
			return fmt.Errorf("add %s to the image archive: %w", file.Target, err)
		}
	}
	return tw.Close()
}
