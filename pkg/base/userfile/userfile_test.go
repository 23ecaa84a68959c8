package userfile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

func TestSecretFromEditors(t *testing.T) {
	for name, content := range map[string]string{
		"printf": "pä w", "echo": "pä w\n", "Notepad": "\ufeffpä w\r\n",
		"PowerShell 5": "\xff\xfep\x00\xe4\x00 \x00w\x00\r\x00\n\x00", "UTF-16BE": "\xfe\xff\x00p\x00\xe4\x00 \x00w",
	} {
		if got := userfile.Secret([]byte(content)).Reveal(); got != "pä w" {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestTextWithoutMarkUnchanged(t *testing.T) {
	for _, content := range []string{"", "a", "\xef\xbb", "p\xe4w\x00\n", "a\ufeff"} {
		if got := userfile.Text([]byte(content)); string(got) != content {
			t.Errorf("%q became %q", content, got)
		}
	}
}

func TestReadLimit(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte("12345"), 0o600); err != nil {
		t.Fatal(err)
	}
	if data, err := userfile.Read(file, 5); err != nil || string(data) != "12345" {
		t.Errorf("a file of the limit's size: %q, %v", data, err)
	}
	for _, path := range []string{file, "/dev/zero"} {
		data, err := userfile.Read(path, 4)
		if data != nil || !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), path+": it is larger than the limit of 4 B") {
			t.Errorf("%s: %q, %v", path, data, err)
		}
	}
	if _, err := userfile.Read(file+"-missing", 5); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}
