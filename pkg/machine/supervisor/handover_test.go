package supervisor

import (
	"os"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

func TestUpTakesBackOSDsThatStillExist(t *testing.T) {
	dir := t.TempDir()
	s := supervisorOf(dir, &installation.State{OSDs: []installation.OSDState{
		{ID: 0, UUID: "grown", HandedOver: true}, {ID: 1, UUID: "replaced", HandedOver: true}, {ID: 2, UUID: "removed", HandedOver: true},
		{ID: 3, UUID: "own"},
	}})
	for _, id := range []int{0, 1, 3} {
		if err := os.MkdirAll(s.in.Paths.Data(config.OSDRef(id)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := daemon.Mark(s.in.Paths, config.OSDRef(id)); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.processes.TakeBack(installation.OSDMap{OSDs: []installation.OSDEntry{{ID: 0, UUID: "grown"}, {ID: 1, UUID: "another"},
		{ID: 3, UUID: "own"}}}); err != nil {
		t.Fatal(err)
	}
	if own := s.in.OwnOSDs(); len(own) != 2 || own[0].ID != 0 || own[1].ID != 3 {
		t.Errorf("its own are %+v", own)
	}
	if ids, err := supervisorapi.NewClient(dir).OwnOSDs(); err != nil || len(ids) != 2 {
		t.Errorf("written down are %v, %v", ids, err)
	}
}
