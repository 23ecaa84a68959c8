package disk

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Overwritable returns fault.Precondition if a disk is in use, could not be inspected, or has an OSD of our cluster. A removable disk
// passes, because images are written to memory cards and USB sticks.
func (s *Scanner) Overwritable(d storage.Disk) error {
	for _, r := range d.Reasons {
		if !r.Code.Wipeable() && !isPreference(r) {
			return fault.New(fault.Precondition, "disk %s (%s) cannot be overwritten: %s", d.ID, d.Name, r.Message)
		}
	}
	if s.cfg.FSID != "" && d.HasOSDOf(s.cfg.FSID) {
		return fault.New(fault.Precondition, "disk %s contains an OSD of this machine's cluster: %s", d.ID, d.Why())
	}
	return nil
}

// Overwrite probes a disk again, wipes it as Wipe does, and returns it opened exclusively and locked. The token must match (see Token)
// even if the disk looks blank. The caller closes the file.
func (s *Scanner) Overwrite(ctx context.Context, id storage.DiskID, token string) (*os.File, error) {
	d, err := s.Find(ctx, id)
	if err != nil {
		return nil, err
	}
	if err := s.Overwritable(d); err != nil {
		return nil, err
	}
	if want := Token(d); token != want {
		return nil, fault.New(fault.Denied, "to overwrite disk %s (%s), use the token %q", id, d.Name, want)
	}
	file, err := s.openExclusive(d)
	if err != nil {
		return nil, err
	}
	if err := zero(file, int64(d.Size)); err != nil {
		return nil, errors.Join(fmt.Errorf("wipe disk %s: %w", id, err), filelock.Close(file))
	}
	return file, nil
}
