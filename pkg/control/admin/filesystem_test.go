package admin

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

func TestRanksThatAreRefusedBecauseOfAWarningWaitForIt(t *testing.T) {
	var fs commands.Filesystem
	fs.MDSMap.Name, fs.MDSMap.Max = "shared", 2
	for check, waits := range map[string]bool{"MDS_CLIENT_LATE_RELEASE": true, "OSD_DOWN": false} {
		c := newMonitors(map[string]string{
			"status": `{"health": {"status": "HEALTH_WARN", "checks": {"` + check + `": {"summary": {"message": "it is slow"}}}}}`,
		})
		c.refuse = func(string) error { return fault.Denied }
		err := EnsureRanks(t.Context(), c, &fs, 1, false)
		if err == nil || errors.Is(err, ErrRanksWait) != waits {
			t.Fatalf("%s: %v", check, err)
		}
		for _, want := range []string{check + " (it is slow)", "`ceph fs set shared max_mds 1 --yes-i-really-mean-it`"} {
			if strings.Contains(err.Error(), want) != waits {
				t.Errorf("%s: %v", check, err)
			}
		}
	}
}
