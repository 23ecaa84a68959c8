package admin

import (
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestCloneOptionsOfAnAdministratorStay(t *testing.T) {
	concurrent, noWait := "config set "+concurrentClones+" 1 mgr", "config set "+clonesDoNotWait+" false mgr"
	for dump, want := range map[string][]string{
		`[]`: {concurrent, noWait},
		`[{"section": "mgr", "name": "` + concurrentClones + `", "value": "2"}]`: {noWait},
	} {
		m := newMonitors(map[string]string{"config dump": dump})
		m.refuse = func(line string) error {
			if line == noWait { // as Ceph 16 does
				return fault.New(fault.Invalid, "unrecognized config option")
			}
			return nil
		}
		if err := EnsureSerialClones(t.Context(), m); err != nil || !slices.Equal(m.sent, want) {
			t.Errorf("%s: sent %q, %v", dump, m.sent, err)
		}
	}
}
