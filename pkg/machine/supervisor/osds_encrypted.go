package supervisor

import (
	"context"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// startEncryptedOSDs creates and starts the OSDs of --encrypt, during the first start of a machine. They belong to the agent, like all
// encrypted OSDs, but the first start needs them before the agent runs.
func (s *startup) startEncryptedOSDs(ctx context.Context) error {
	if err := s.takeDisks(ctx); err != nil {
		return err
	}
	for i, o := range s.in.Load().OSDs {
		if !o.Encrypted {
			continue
		}
		id, err := s.startEncryptedOSD(ctx, o)
		if err != nil {
			return fmt.Errorf("create an encrypted OSD on %s: %w", o.Disk, err)
		}
		err = s.in.Update(func(state *installation.State) error {
			state.OSDs[i].ID, state.OSDs[i].HasStarted = id, true
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// startEncryptedOSD returns the ID that the monitors have chosen, once the OSD is up.
func (s *startup) startEncryptedOSD(ctx context.Context, o installation.OSDState) (int, error) {
	node, found, err := s.nodeOf(ctx, o)
	if err != nil {
		return 0, err
	}
	if err := node.Make(ctx, osd.Request{UUID: o.UUID, Disk: found.ID, Encrypt: true}); err != nil {
		return 0, err
	}
	node.Daemons = osd.Processes{Paths: s.in.Paths}
	made, err := node.PlanAdoption(ctx, found.ID)
	if err != nil {
		return 0, err
	}
	return made.ID, osd.Run(ctx, node.Adopt(made), nil)
}
