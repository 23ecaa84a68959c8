package supervisor

import (
	"context"
	"errors"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// loadOrCreateState loads the directory's state, or creates and saves the state of a new cluster. The note result is a message for the
// user.
func loadOrCreateState(ctx context.Context, o installation.Options) (s *installation.State, note string, err error) {
	s, err = installation.LoadState(o.DataDir)
	if err == nil {
		if o.Disks, err = installation.Resolve(ctx, o.Disks, s.OSDs); err != nil {
			return nil, "", err
		}
		if err := s.Adjust(o); err != nil {
			return nil, "", err
		}
		return s, "", s.Save(o.DataDir)
	}
	if !errors.Is(err, fault.NotFound) {
		return nil, "", err
	}
	if o.Stop {
		return nil, "", err
	}
	if _, err := os.Stat((config.Paths{Dir: o.DataDir}).Containers()); err == nil {
		return nil, "", fault.New(fault.Precondition,
			"%s has the OSDs of a Ceph cluster whose daemons run in containers: choose another --data-dir", o.DataDir)
	}
	if o.Disks, err = installation.Resolve(ctx, o.Disks, nil); err != nil {
		return nil, "", err
	}
	if s, err = installation.NewClusterState(o); err != nil {
		return nil, "", err
	}
	if note, err = s.CheckStores(ctx, o); err != nil {
		return nil, "", err
	}
	return s, note, s.Save(o.DataDir)
}
