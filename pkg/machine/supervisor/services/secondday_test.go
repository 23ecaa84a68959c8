package services

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDevicesAreFollowedToTheirDisks(t *testing.T) {
	sys := t.TempDir()
	for file, content := range map[string]string{
		"sda/sda1/partition": "1", "sda/sda2/partition": "2", "sdb/size": "1", "md0/md/level": "raid1\n", "md1/md/level": "raid0\n",
		"dm-0/slaves/sda1": "->sda/sda1", "dm-0/slaves/sda2": "->sda/sda2", "dm-1/slaves/dm-0": "->dm-0", "dm-1/slaves/sdb": "->sdb",
		"md0/slaves/sda1": "->sda/sda1", "md0/slaves/sdb": "->sdb", "md1/slaves/sda2": "->sda/sda2", "md1/slaves/sdb": "->sdb",
	} {
		path := filepath.Join(sys, file)
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if target, link := strings.CutPrefix(content, "->"); link {
			err = errors.Join(err, os.Symlink(filepath.Join(sys, target), path))
		} else {
			err = errors.Join(err, os.WriteFile(path, []byte(content), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for device, want := range map[string]string{
		"sda/sda1": "sda", "sdb": "sdb", "dm-0": "sda", "dm-1": "sda sdb", "md0": "md0", "md1": "sda sdb",
	} {
		if got := strings.ReplaceAll(strings.Join(lowestDevices(filepath.Join(sys, device)), " "), sys+"/", ""); got != want {
			t.Errorf("%s is on %s, want %s", device, got, want)
		}
	}
}
