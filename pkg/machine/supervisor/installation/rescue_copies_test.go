package installation

import (
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

func TestRescueCopiesStayWhileAnOSDMayNeedThem(t *testing.T) {
	findCopy := func(uuid string) string { return map[string]string{"known": "dir", "forgotten": "dir"}[uuid] }
	for name, c := range map[string]struct {
		osd  commands.OSD
		want error
	}{
		"a plain OSD":                            {commands.OSD{UUID: "plain", Up: 1}, nil},
		"an absent OSD whose key is stored":      {commands.OSD{UUID: "known"}, nil},
		"an absent OSD without a key":            {commands.OSD{UUID: "plain"}, fault.Precondition},
		"an OSD that was unlocked with the copy": {commands.OSD{UUID: "forgotten", Up: 1}, fault.Precondition},
	} {
		if err := checkOSDKeys([]commands.OSD{c.osd}, map[string]string{"known": "key"}, findCopy); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
