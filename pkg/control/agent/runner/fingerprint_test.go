package runner

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
)

// oneDaemon reports the same state for every OSD.
type oneDaemon struct {
	Daemons
	running bool
}

func (d *oneDaemon) Running(int) (bool, error) { return d.running, nil }

func TestActivateRestsUntilAnOSDExitsOrADiskChanges(t *testing.T) {
	generation, daemons := uint64(1), &oneDaemon{running: true}
	o := osdsIn(t.TempDir())
	o.Runs, o.Generation = daemons, func() uint64 { return generation }
	o.Dial = func(context.Context) (osd.Cluster, error) { return nil, errors.New("no cluster") }
	if err := os.Mkdir(filepath.Join(o.Paths.Dir, "osd.3"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		change func()
		works  bool
	}{
		"nothing changes": {func() {}, false},
		"a disk changes":  {func() { generation++ }, true},
		"an OSD exits":    {func() { daemons.running = false }, true},
	} {
		daemons.running = true
		quiet := o.fingerprint()
		o.idleFingerprint.Store(&quiet)
		test.change()
		if _, err := o.Activate(t.Context(), nil); (err != nil) != test.works { // any work fails, because there is no cluster
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestARequestToStartAnOSDIsReportedOnce(t *testing.T) {
	var reported []int
	o := &OSDs{Requested: func(id int) { reported = append(reported, id) }}
	for _, id := range []int{3, 3, 4, 3} {
		if !o.isOnlyRequested(id) {
			t.Errorf("osd.%d counts as started", id)
		}
	}
	if !slices.Equal(reported, []int{3, 4}) || new(OSDs).isOnlyRequested(3) {
		t.Errorf("the requests for %v were reported, or a process counts as only requested", reported)
	}
}
