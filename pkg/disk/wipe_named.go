package disk

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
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
	named, err := s.Lookup(ctx, name)
	if errors.Is(err, fault.NotFound) || err == nil && named.ID == "" {
		s = s.withStableNames(name)
		named, err = s.Lookup(ctx, name)
	}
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

// withStableNames returns a scanner that also lists the loop devices that have a stable path, and a disk without a serial number if name is
// its stable path or the ID that was derived from it. It lists any other loop device if name is its path or has the form of its ID.
// `holdfast up --disk` accepts such disks, so the user must be able to wipe them.
func (s *Scanner) withStableNames(name string) *Scanner {
	cfg := s.cfg
	cfg.Asked = slices.Clone(cfg.Asked)
	for _, dir := range []string{ByID, ByPath} {
		links, _ := os.ReadDir(filepath.Join(cfg.Root, dir)) // a machine without udev has no such directory
		for _, link := range links {
			path := dir + link.Name()
			target, _ := os.Readlink(filepath.Join(cfg.Root, path))
			if name == path || name == placePrefix+link.Name() || strings.HasPrefix(filepath.Base(target), "loop") {
				cfg.Asked = append(cfg.Asked, path)
			}
		}
	}
	devices, _ := os.ReadDir(filepath.Join(cfg.Root, "sys/block")) // the scan reports the error
	for _, device := range devices {
		if path := "/dev/" + device.Name(); strings.HasPrefix(path, "/dev/loop") && (name == path || strings.HasPrefix(name, "serial./")) {
			cfg.Asked = append(cfg.Asked, path)
		}
	}
	return NewScanner(cfg)
}
