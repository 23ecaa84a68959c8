package volumecmd

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestManifestDoesNotRecreateExistingVolume(t *testing.T) {
	now := time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC)
	existing := &volumeapi.Record{Name: "data", Bytes: storage.GiB, Created: now.Add(-73 * time.Hour)}
	for name, c := range map[string]struct {
		wish volumeSpec
		say  string // "" for no error
	}{
		"nothing else is asked for": {volumeSpec{}, ""},
		"the same":                  {volumeSpec{bytes: storage.GiB, filesystem: "xfs"}, ""},
		"another size":              {volumeSpec{bytes: 2 * storage.GiB}, "has size 1 GiB, not 2 GiB"},
		"another file system":       {volumeSpec{filesystem: "ext4"}, "file system xfs, not ext4"},
		"a raw device":              {volumeSpec{block: true}, "has a file system"},
	} {
		err := c.wish.checkMatches(existing, "xfs", now)
		if (err == nil) != (c.say == "") || err != nil && (!errors.Is(err, fault.Exists) || !strings.Contains(err.Error(), c.say) ||
			!strings.Contains(err.Error(), "3 days ago")) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for d, want := range map[time.Duration]string{
		time.Second: "a moment ago", 5 * time.Minute: "5 minutes ago", 47 * time.Hour: "47 hours ago",
	} {
		if got := plural.Ago(now.Add(-d), now); got != want {
			t.Errorf("%v: %s, want %s", d, got, want)
		}
	}
}
