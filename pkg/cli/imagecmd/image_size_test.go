package imagecmd

import (
	"strings"
	"testing"
)

func TestDiskSizeThatQemuImgReadsDifferentlyGetsANote(t *testing.T) {
	for text, want := range map[string]bool{"20G": true, "+256M": true, "20GB": false, "20GiB": false} {
		_, notes, err := parseDiskSize(text, 0)
		if err != nil || strings.Contains(strings.Join(notes, "\n"), "write "+text+"iB") != want {
			t.Errorf("%s: %q, %v", text, notes, err)
		}
	}
}
