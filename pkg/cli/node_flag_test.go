//go:build linux

package cli

import (
	"strings"
	"testing"
)

func TestNodeNeverFallsBackToThisMachine(t *testing.T) {
	for _, line := range []string{"disks list", "disks wipe D1", "osd list", "osd remove 1"} {
		for flag, want := range map[string]string{"--node=": "--node is empty", "--node=m2": "cluster"} {
			if out, err := runLine(t, line+" "+flag+" --data-dir "+t.TempDir()); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s %s: %v\n%s", line, flag, err, out)
			}
		}
	}
}
