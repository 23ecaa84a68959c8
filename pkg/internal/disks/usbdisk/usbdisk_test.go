package usbdisk

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

func TestALocationStaysBelowTheRoot(t *testing.T) {
	for _, uuid := range []string{"", "..", "../../etc", "ABCD-1234/..", "-rf-1234"} {
		if location, err := Location(uuid); !errors.Is(err, fault.Invalid) {
			t.Errorf("%q gives %s", uuid, location)
		}
	}
	for location, want := range map[string]string{
		Root + "/ABCD-1234/holdfast": "ABCD-1234", Root + "/ABCD-1234/../x": "", Root + "-old/ABCD-1234": "", "s3:" + Root + "/ABCD-1234": "",
	} {
		if got := UUIDOf(location); got != want {
			t.Errorf("%s is on %q", location, got)
		}
	}
}

func TestOnlyADiskThatNothingElseUsesIsOffered(t *testing.T) {
	for name, c := range map[string]struct {
		reason storage.ReasonCode
		mount  string
		inside storage.Content
		inUse  bool
	}{
		"a file system":         {reason: storage.ReasonContent, inside: storage.Content{Kind: "ext4"}},
		"a memory card":         {reason: storage.ReasonRemovable},
		"mounted for a backup":  {reason: storage.ReasonMounted, mount: Root + "/ABCD-1234"},
		"mounted by a user":     {reason: storage.ReasonMounted, mount: "/media/ann/photos", inUse: true},
		"swap":                  {reason: storage.ReasonSwap, inUse: true},
		"unreadable":            {reason: storage.ReasonUnknown, inUse: true},
		"an OSD":                {reason: storage.ReasonCeph, inUse: true},
		"an OSD on a partition": {reason: storage.ReasonTable, inside: storage.Content{OSD: &storage.OSD{}}, inUse: true},
		"a stopped array":       {reason: storage.ReasonTable, inside: storage.Content{Kind: "md"}, inUse: true},
	} {
		d := storage.Disk{Reasons: []storage.Reason{{Code: c.reason, Message: name}}, Mounts: strings.Fields(c.mount)}
		if why := whyInUse(d, []disk.Inside{{Contents: []storage.Content{c.inside}}}); (why != "") != c.inUse {
			t.Errorf("%s: %q", name, why)
		}
	}
}
