package osd

import (
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestEveryDiskGetsAClass(t *testing.T) {
	d := storage.Disk{ID: "wwn-1", Name: "sdb", ByID: []string{"ata-A=1"}, Rotational: true}
	for want, rules := range map[string][]string{
		"hdd":    nil,
		"all":    {"all", "sdc=other", "sdb="},
		"kernel": {"all", "/dev/sdb=kernel"},
		"link":   {"/dev/disk/by-id/ata-A=1=link", "all"},
	} {
		if c, err := ParseClasses(rules); err != nil || c.Of(d) != want {
			t.Errorf("%q: got %q, want %q: %v", rules, c.Of(d), want, err)
		}
	}
	if got := (Classes{}).Of(storage.Disk{}); got != "ssd" {
		t.Errorf("a disk that does not rotate has the class %q", got)
	}
	if _, err := ParseClasses([]string{"sdb=fast ssd"}); !errors.Is(err, fault.Invalid) {
		t.Errorf("a class with a space: %v", err)
	}
}
