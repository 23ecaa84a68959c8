// Package supportarchive reads the archive of `holdfast support` for tests, and searches it for secrets.
package supportarchive

import (
	"archive/tar"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
)

// Files maps each path below an archive's top directory to the file's content.
type Files map[string]string

// Read unpacks an archive. It fails the test if other users can read the file, or if a complete JSON file in it is invalid.
func Read(t testing.TB, path string) Files {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("%s does not have mode 0600: %v, %v", path, info, err)
	}
	unpacked, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	files := Files{}
	for reader := tar.NewReader(unpacked); ; {
		header, err := reader.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(reader)
		if err != nil {
			t.Fatal(err)
		}
		files[strings.TrimPrefix(header.Name, "holdfast-support/")] = string(data)
	}
	for name, text := range files {
		if strings.HasSuffix(name, ".json") && !strings.Contains(files["MISSING.txt"], name+":") && !json.Valid([]byte(text)) {
			t.Errorf("%s is not valid JSON: %.2000s", name, text)
		}
	}
	return files
}

// Require checks that each file contains its text.
func (f Files) Require(t testing.TB, texts map[string]string) {
	t.Helper()
	for name, text := range texts {
		if got, ok := f[name]; !ok || !strings.Contains(got, text) {
			t.Errorf("%s lacks %q: %.1000q\n%s", name, text, got, f["MISSING.txt"])
		}
	}
}

// RequireWithout searches all files for each secret: verbatim, escaped as in Ceph's JSON, and base64-encoded at any offset. secrets maps
// values to their descriptions.
func (f Files) RequireWithout(t testing.TB, secrets map[string]string) {
	t.Helper()
	for secret, what := range secrets {
		if len(secret) < 12 {
			t.Fatalf("%s is too short to search for", what)
		}
		forms := []string{secret, strings.ReplaceAll(secret, "/", `\/`)}
		for offset := range 3 {
			part := secret[offset:]
			forms = append(forms, base64.StdEncoding.EncodeToString([]byte(part[:len(part)/3*3])))
		}
		for name, text := range f {
			for _, form := range forms {
				if strings.Contains(text, form) {
					t.Errorf("%s is in %s", what, name)
				}
			}
		}
	}
}

var (
	keyringEntry = regexp.MustCompile(`(?m)^\s*key\s*[=:] (\S+)`)
	privateKey   = regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----(.*?)-----END`)
)

// KeysIn returns the cephx keys in a keyring or in the output of `ceph auth ls`. For PEM private keys, it returns the longer lines of each
// key.
func KeysIn(text string) (keys []string) {
	for _, match := range keyringEntry.FindAllStringSubmatch(text, -1) {
		keys = append(keys, match[1])
	}
	for _, match := range privateKey.FindAllStringSubmatch(text, -1) {
		for line := range strings.FieldsSeq(match[1]) {
			if len(line) >= 32 {
				keys = append(keys, line)
			}
		}
	}
	return keys
}
