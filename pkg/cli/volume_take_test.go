//go:build linux

package cli

import (
	"strings"
	"testing"
)

func TestDryRunOfMountNeedsTake(t *testing.T) {
	_, err := runLine(t, "volume mount a /mnt/a --dry-run --data-dir "+t.TempDir())
	if err == nil || !strings.Contains(err.Error(), "--take") {
		t.Errorf("the error is %v", err)
	}
}
