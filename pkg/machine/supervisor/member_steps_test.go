package supervisor

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

func TestMkfsIsRepeatedOnlyAfterALostQuorum(t *testing.T) {
	for name, c := range map[string]struct {
		quorum             error
		failures, attempts int
	}{
		"the quorum was lost":        {fault.Unavailable, 1, 2},
		"the quorum is always lost":  {fault.Unavailable, 9, quorumAttempts},
		"mkfs fails with the quorum": {nil, 1, 1},
	} {
		attempts := 0
		mkfs := func(context.Context) error {
			if attempts++; attempts <= c.failures {
				return errors.New("mkfs failed")
			}
			return nil
		}
		err := afterLostQuorum(mkfs, func(context.Context) error { return c.quorum }, func(context.Context) error { return nil })(t.Context())
		if attempts != c.attempts || (err == nil) != (attempts > c.failures) {
			t.Errorf("%s: %d attempts, %v", name, attempts, err)
		}
	}
}

func TestMemberWithoutAMonitorRefusesAnotherRelease(t *testing.T) {
	dir := t.TempDir()
	s := supervisorOf(dir, &installation.State{})
	s.in.Config.Ceph = config.Version{Major: 16, Minor: 2, Patch: 15}
	s.in.Member.Use(&roster.Roster{Release: 18})
	if err := s.newLoader().checkUpgrade(); err != nil {
		t.Errorf("without OSDs: %v", err)
	}
	if err := os.Mkdir(filepath.Join(dir, "osd.3"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := s.newLoader().checkUpgrade(); err == nil || !strings.Contains(err.Error(), "reinstall Ceph 18") {
		t.Errorf("with an OSD: %v", err)
	}
}
