package supervisor

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// checkUpgrade rejects a change of release that Ceph does not support.
func (l *loader) checkUpgrade() error {
	last, err := l.LastRelease()
	if err != nil {
		return err
	}
	if note, _ := preflight.CheckCeph(l.Config.Ceph); note != "" {
		l.life.Notify(note)
	}
	return installation.CheckReleaseGap(l.Config.Ceph, max(last, l.RequiredRelease()), l.Dir)
}

// enableNewFeatures enables the features of the installed Ceph, once all daemons run it and work.
func (s *startup) enableNewFeatures(ctx context.Context) error {
	c, err := s.access.Connect(ctx)
	if err != nil {
		return err
	}
	return s.processes.AsSingleMachine(c).Finalize(ctx, s.onlyFailedOSDsAreDown, s.life.Notify)
}
