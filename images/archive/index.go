package archive

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Index is a set of images for different architectures that share their names. A node pulls the image of its own architecture.
type Index struct {
	Names  []string // image references with their tags
	Images []Image  // one for each architecture; their own names are not used
}

// WriteIndexFile writes the index to path as a tar file of an OCI image layout, replacing path only when the whole archive is written.
// The layers are compressed, so a registry stores them unchanged and the index keeps its digest.
func WriteIndexFile(path string, index Index) error {
	if err := index.validate(); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(filepath.Dir(path), ".layout-")
	if err != nil {
		return fmt.Errorf("write image index %s: %w", path, err)
	}
	defer os.RemoveAll(dir)
	if err := index.writeLayout(dir); err != nil {
		return fmt.Errorf("write image index %s: %w", path, err)
	}
	var files []File
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, File{Target: name, Source: filepath.Join(dir, name)})
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("write image index %s: %w", path, err)
	}
	return replaceFile(path, func(w io.Writer) error { return writeTar(w, files) })
}

func (index Index) validate() error {
	if len(index.Names) == 0 || len(index.Images) == 0 {
		return errors.New("an image index needs a name and an image")
	}
	for _, name := range index.Names {
		if _, tag := SplitName(name); tag == "" {
			return fmt.Errorf("image name %s has no tag", name)
		}
	}
	seen := map[string]bool{}
	for _, image := range index.Images {
		arch := configOf(image).Architecture
		if seen[arch] {
			return fmt.Errorf("image index %s has two images for %s", index.Names[0], arch)
		}
		seen[arch] = true
	}
	return nil
}

// SplitName returns the repository and the tag of an image reference. The tag is empty if the reference has none.
func SplitName(name string) (repository, tag string) {
	repository, tag, _ = strings.CutLast(name, ":")
	if strings.Contains(tag, "/") { // a colon before a slash starts a registry's port
		return name, ""
	}
	return repository, tag
}

func (index Index) writeLayout(dir string) error {
	var images v1.ImageIndex = empty.Index
	for _, image := range index.Images {
		compressed, err := ociImage(image)
		if err != nil {
			return err
		}
		images = mutate.AppendManifests(images, mutate.IndexAddendum{Add: compressed, Platform: configOf(image).Platform()})
	}
	// index.json lists the layout's names. Each refers to the same index.
	var names v1.ImageIndex = empty.Index
	for _, name := range index.Names {
		_, tag := SplitName(name)
		annotations := map[string]string{"io.containerd.image.name": name, "org.opencontainers.image.ref.name": tag}
		names = mutate.AppendManifests(names, mutate.IndexAddendum{Add: images, Annotations: annotations})
	}
	_, err := layout.Write(dir, names)
	return err
}

// ociImage returns the image with its layers compressed in memory.
func ociImage(image Image) (v1.Image, error) {
	var layers []v1.Layer
	for _, layer := range image.Layers {
		compressed, err := tarball.LayerFromFile(layer.Path,
			tarball.WithMediaType(types.OCILayer), tarball.WithCompressionLevel(gzip.DefaultCompression), tarball.WithCompressedCaching)
		if err != nil {
			return nil, fmt.Errorf("compress layer: %w", err)
		}
		layers = append(layers, compressed)
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	withLayers, err := mutate.AppendLayers(base, layers...)
	if err != nil {
		return nil, err
	}
	return mutate.ConfigFile(withLayers, configOf(image))
}
