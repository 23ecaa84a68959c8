package disk

import (
	"context"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// WipeReport describes a disk before it is wiped.
type WipeReport struct {
	Disk storage.Disk `json:"disk"`
	// Inside describes the contents of the partitions. It is only set if nothing was wiped.
	Inside []string `json:"inside,omitempty"`
}

// WipeNamed wipes the disk that a user has named. Without a token, it only describes the disk. It refuses a disk that has an OSD of the
// cluster with the given FSID.
func (s *Scanner) WipeNamed(ctx context.Context, name, fsid, token string) (WipeReport, error) {
	s = s.withRequested(name)
	named, err := s.Lookup(ctx, name)
	if err != nil {
		return WipeReport{}, err
	}
	d, err := s.findForWipe(ctx, named.ID)
	if err != nil {
		return WipeReport{}, err
	}
	for _, c := range d.Contents {
		if c.OSD != nil && c.OSD.FSID != "" && c.OSD.FSID == fsid {
			return WipeReport{}, fault.New(fault.Precondition, "disk %s contains an OSD of this machine's cluster: %s", d.ID, d.Why())
		}
	}
	report := WipeReport{Disk: d}
	if token != "" {
		return report, s.Wipe(ctx, named.ID, token)
	}
	inside, err := s.Inside(ctx, d)
	for _, part := range inside {
		report.Inside = append(report.Inside, part.String())
	}
	return report, err
}

// withRequested returns a scanner that also lists a loop device, or a disk without a serial number, if name is its stable path or the ID
// that was derived from that path. `holdfast up --disk` accepts such a disk, so the user must be able to wipe it.
func (s *Scanner) withRequested(name string) *Scanner {
	cfg := s.cfg
	if base, isPlace := strings.CutPrefix(name, placePrefix); isPlace {
		cfg.Asked = slices.Concat(cfg.Asked, []string{ByID + base, ByPath + base})
	} else if strings.HasPrefix(name, ByID) || strings.HasPrefix(name, ByPath) {
		cfg.Asked = slices.Concat(cfg.Asked, []string{name})
	}
	return NewScanner(cfg)
}
