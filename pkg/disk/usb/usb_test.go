package usb

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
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

func TestFormattingContinuesOnlyOnThePlannedDisk(t *testing.T) {
	on := func(digest string, erased bool, contents ...string) Situation {
		return Situation{Size: 1, Digest: digest, isErased: erased, Contents: contents}
	}
	whole, table := on("a", true, "ext4 1"), on("a", false, "gpt 7", "ntfs 2", "ext4 3")
	for name, c := range map[string]struct {
		planned, now Situation
		wipe, mkfs   bool
	}{
		"unchanged":                {whole, whole, true, false},
		"used since":               {whole, on("b", true, "ext4 1"), false, false},
		"another file system":      {whole, on("b", true, "ext4 9"), false, false},
		"an encrypted disk":        {whole, on("b", false, "data"), false, false},
		"another table":            {table, on("b", false, "gpt 8"), false, false},
		"partitions used since":    {table, on("b", false, "gpt 7", "ntfs 2", "ext4 3"), false, false},
		"an interrupted wipe":      {table, on("b", true, "gpt 7", "ext4 3"), true, false},
		"wiped":                    {table, on("b", true), true, true},
		"an interrupted mkfs":      {table, on("b", true, "data"), true, true},
		"a disk of another length": {whole, Situation{Size: 2, isErased: true}, false, false},
	} {
		for kind, want := range map[plan.Kind]bool{kindWipe: c.wipe, kindMkfs: c.mkfs} {
			if got := (&formatStep{formatArgs: formatArgs{Situation: c.planned}, kind: kind}).accepts(c.now); got != want {
				t.Errorf("%s, %s: got %v", name, kind, got)
			}
		}
	}
}
