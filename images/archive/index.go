package archive

import (
	"archive/tar"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// Media types of the OCI image specification v1.1 (github.com/opencontainers/image-spec: media-types.md).
const (
	indexType    = "application/vnd.oci.image.index.v1+json"
	manifestType = "application/vnd.oci.image.manifest.v1+json"
	configType   = "application/vnd.oci.image.config.v1+json"
	layerType    = "application/vnd.oci.image.layer.v1.tar+gzip"
)

// Index is a set of images for different architectures that share their names. A node pulls the image of its own architecture.
type Index struct {
	Names  []string // image references with their tags
	Images []Image  // one for each architecture; their own names are not used
}

type descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int64             `json:"size"`
	Platform    *platform         `json:"platform,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

type platform struct {
	Architecture string `json:"architecture"`
	OS           string `json:"os"`
}

type ociIndex struct {
	SchemaVersion int          `json:"schemaVersion"`
	MediaType     string       `json:"mediaType"`
	Manifests     []descriptor `json:"manifests"`
}

type ociManifest struct {
	SchemaVersion int          `json:"schemaVersion"`
	MediaType     string       `json:"mediaType"`
	Config        descriptor   `json:"config"`
	Layers        []descriptor `json:"layers"`
}

// WriteIndexFile writes the index to path as a tar file of an OCI image layout, replacing path only when the whole archive is written.
// The layers are compressed, so a registry stores them unchanged and the index keeps its digest.
func WriteIndexFile(path string, index Index) error {
	if err := index.validate(); err != nil {
		return err
	}
	return replaceFile(path, func(w io.Writer) error {
		layout := layoutWriter{tw: tar.NewWriter(w), scratch: filepath.Dir(path), written: map[string]bool{}}
		if err := errors.Join(layout.addIndex(index), layout.tw.Close()); err != nil {
			return fmt.Errorf("write image index %s: %w", path, err)
		}
		return nil
	})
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
	colon := strings.LastIndex(name, ":")
	if colon <= strings.LastIndex(name, "/") { // a colon before a slash starts a registry's port
		return name, ""
	}
	return name[:colon], name[colon+1:]
}

// layoutWriter writes the files of an OCI image layout.
type layoutWriter struct {
	tw      *tar.Writer
	scratch string          // directory for a compressed layer, whose digest must be known before it is added
	written map[string]bool // digests of the blobs so far
}

func (l layoutWriter) addIndex(index Index) error {
	if err := writeBytes(l.tw, "oci-layout", []byte(`{"imageLayoutVersion":"1.0.0"}`)); err != nil {
		return err
	}
	images := ociIndex{SchemaVersion: 2, MediaType: indexType}
	for _, image := range index.Images {
		manifest, err := l.addImage(image)
		if err != nil {
			return err
		}
		images.Manifests = append(images.Manifests, manifest)
	}
	entry, err := l.addJSON(indexType, images)
	if err != nil {
		return err
	}
	// index.json lists the layout's names. Each refers to the same index.
	names := ociIndex{SchemaVersion: 2, MediaType: indexType}
	for _, name := range index.Names {
		_, tag := SplitName(name)
		entry.Annotations = map[string]string{"io.containerd.image.name": name, "org.opencontainers.image.ref.name": tag}
		names.Manifests = append(names.Manifests, entry)
	}
	encoded, err := json.Marshal(names)
	if err != nil {
		return fmt.Errorf("encode index.json: %w", err)
	}
	return writeBytes(l.tw, "index.json", encoded)
}

func (l layoutWriter) addImage(image Image) (descriptor, error) {
	config := configOf(image)
	configEntry, err := l.addJSON(configType, config)
	if err != nil {
		return descriptor{}, err
	}
	manifest := ociManifest{SchemaVersion: 2, MediaType: manifestType, Config: configEntry}
	for _, layer := range image.Layers {
		entry, err := l.addLayer(layer)
		if err != nil {
			return descriptor{}, err
		}
		manifest.Layers = append(manifest.Layers, entry)
	}
	entry, err := l.addJSON(manifestType, manifest)
	entry.Platform = &platform{Architecture: config.Architecture, OS: config.OS}
	return entry, err
}

func (l layoutWriter) addJSON(mediaType string, value any) (descriptor, error) {
	data, err := json.Marshal(value)
	if err != nil {
		return descriptor{}, fmt.Errorf("encode %s: %w", mediaType, err)
	}
	sum := sha256.Sum256(data)
	return l.addBlob(mediaType, sum[:], int64(len(data)), func(name string) error { return writeBytes(l.tw, name, data) })
}

func (l layoutWriter) addLayer(layer Layer) (descriptor, error) {
	file, err := os.CreateTemp(l.scratch, ".layer-*")
	if err != nil {
		return descriptor{}, fmt.Errorf("compress layer: %w", err)
	}
	defer os.Remove(file.Name())
	defer file.Close()
	digest := sha256.New()
	zw := gzip.NewWriter(io.MultiWriter(file, digest))
	if err := errors.Join(copyFrom(zw, layer.Path), zw.Close()); err != nil {
		return descriptor{}, fmt.Errorf("compress layer: %w", err)
	}
	size, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return descriptor{}, fmt.Errorf("read the size of the layer: %w", err)
	}
	return l.addBlob(layerType, digest.Sum(nil), size, func(name string) error { return writeLayer(l.tw, name, Layer{Path: file.Name()}) })
}

// addBlob calls write with the blob's file name, unless the layout already has the blob.
func (l layoutWriter) addBlob(mediaType string, sum []byte, size int64, write func(name string) error) (descriptor, error) {
	digest := hex.EncodeToString(sum)
	entry := descriptor{MediaType: mediaType, Digest: "sha256:" + digest, Size: size}
	if l.written[digest] {
		return entry, nil
	}
	l.written[digest] = true
	return entry, write("blobs/sha256/" + digest)
}
