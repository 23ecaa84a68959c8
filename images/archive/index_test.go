package archive

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

func layerOf(t *testing.T, name, content string) Layer {
	t.Helper()
	layer, err := LayerFromFiles(filepath.Join(t.TempDir(), "layer.tar"), []File{{Target: name, Data: []byte(content), Mode: 0o755}}, nil)
	must(t, err)
	return layer
}

// ociFiles has the files of an OCI archive.
type ociFiles map[string][]byte

// blob returns the content that the descriptor refers to, and checks its size and digest.
func (l ociFiles) blob(t *testing.T, d v1.Descriptor, mediaType types.MediaType) []byte {
	t.Helper()
	data := l["blobs/"+strings.Replace(d.Digest.String(), ":", "/", 1)]
	if d.MediaType != mediaType || d.Size != int64(len(data)) || d.Digest.String() != fmt.Sprintf("sha256:%x", sha256.Sum256(data)) {
		t.Fatalf("%+v does not describe a blob of type %s; the archive has %d bytes under that digest", d, mediaType, len(data))
	}
	return data
}

// files returns the files of the image, and checks that its configuration matches the platform and the layers.
func (l ociFiles) files(t *testing.T, entry v1.Descriptor) map[string]string {
	t.Helper()
	var manifest v1.Manifest
	must(t, json.Unmarshal(l.blob(t, entry, types.OCIManifestSchema1), &manifest))
	var config v1.ConfigFile
	must(t, json.Unmarshal(l.blob(t, manifest.Config, types.OCIConfigJSON), &config))
	if !entry.Platform.Equals(v1.Platform{Architecture: config.Architecture, OS: config.OS}) {
		t.Errorf("the entry for %v has a configuration for %s/%s", entry.Platform, config.OS, config.Architecture)
	}
	files := map[string]string{}
	for i, layer := range manifest.Layers {
		zr, err := gzip.NewReader(bytes.NewReader(l.blob(t, layer, types.OCILayer)))
		must(t, err)
		data, err := io.ReadAll(zr)
		must(t, err)
		if want := fmt.Sprintf("sha256:%x", sha256.Sum256(data)); config.RootFS.DiffIDs[i].String() != want {
			t.Errorf("layer %d has the diff ID %s, want %s", i, config.RootFS.DiffIDs[i], want)
		}
		for name, content := range read(t, bytes.NewReader(data)) {
			files[name] = string(content)
		}
	}
	return files
}

func TestEachNameOfAnIndexLeadsToTheFilesOfEachArchitecture(t *testing.T) {
	shared, path := layerOf(t, "/shared", "both"), filepath.Join(t.TempDir(), "index.tar")
	both := Index{Names: []string{"example.org:5000/a:dev", "example.org:5000/a:v1"}, Images: []Image{
		{Architecture: "amd64", Layers: []Layer{shared, layerOf(t, "/program", "for amd64")}},
		{Architecture: "arm64", Layers: []Layer{shared, layerOf(t, "/program", "for arm64")}},
	}}
	write := func() []byte {
		must(t, WriteIndexFile(path, both))
		data, err := os.ReadFile(path)
		must(t, err)
		return data
	}
	data := write()
	if !bytes.Equal(data, write()) {
		t.Error("the same index gives different bytes")
	}
	archive := ociFiles(read(t, bytes.NewReader(data)))
	var names v1.IndexManifest
	must(t, json.Unmarshal(archive["index.json"], &names))
	got := map[string]map[string]string{}
	for _, name := range names.Manifests {
		var index v1.IndexManifest
		must(t, json.Unmarshal(archive.blob(t, name, types.OCIImageIndex), &index))
		for _, entry := range index.Manifests {
			got[name.Annotations["org.opencontainers.image.ref.name"]+" "+entry.Platform.Architecture] = archive.files(t, entry)
		}
	}
	amd64, arm64 := map[string]string{"shared": "both", "program": "for amd64"}, map[string]string{"shared": "both", "program": "for arm64"}
	want := map[string]map[string]string{"dev amd64": amd64, "dev arm64": arm64, "v1 amd64": amd64, "v1 arm64": arm64}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	if left, _ := os.ReadDir(filepath.Dir(path)); len(left) != 1 {
		t.Errorf("temporary files remain: %v", left)
	}
}

func TestAnIndexThatCannotBeWrittenLeavesNoFile(t *testing.T) {
	image := Image{Architecture: "arm64", Layers: []Layer{layerOf(t, "/a", "a")}}
	for name, index := range map[string]Index{
		"no name":                {Images: []Image{image}},
		"no image":               {Names: []string{"a:1"}},
		"a port but no tag":      {Names: []string{"example.org:5000/a"}, Images: []Image{image}},
		"one architecture twice": {Names: []string{"a:1"}, Images: []Image{image, image}},
		"a missing layer":        {Names: []string{"a:1"}, Images: []Image{{Layers: []Layer{{Path: filepath.Join(t.TempDir(), "gone")}}}}},
	} {
		dir := t.TempDir()
		err := WriteIndexFile(filepath.Join(dir, "index.tar"), index)
		if left, _ := os.ReadDir(dir); err == nil || len(left) != 0 {
			t.Errorf("%s: error %v, files %v", name, err, left)
		}
	}
}
