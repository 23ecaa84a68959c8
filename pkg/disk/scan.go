package disk

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// DefaultMinSize is the size of the smallest disk that is worth an OSD.
const DefaultMinSize = 5 * storage.GiB

// Config configures a Scanner.
type Config struct {
	Root    string        // "/", or the mount point of the host's root in a container
	MinSize storage.Bytes // smaller disks are not free; 0: DefaultMinSize
	FSID    string        // the FSID of our Ceph cluster; "" if there is none
	// Asked lists the exact paths of loop or ubd devices to treat as disks. It also lists disks that have no WWN or serial number and are
	// therefore identified by their path.
	Asked   []string
	Volumes []string // names of device-mapper volumes that count as disks, because they carry or will carry an OSD
	Parts   []string // names of partitions and logical volumes that count as disks; those with an OSD always do
	Images  bool     // Root/dev may contain files instead of devices, as on a simulated machine
	// Patience sets the timeout for reading a disk. A disk that does not respond in time is reported as not free, and its contents
	// are omitted. 0 means DefaultPatience.
	Patience time.Duration
	Now      func() time.Time
}

// Inventory is the result of a scan.
type Inventory struct {
	Generation uint64         `json:"generation"` // increases whenever Disks changes
	Scanned    time.Time      `json:"scanned"`    // when the last full scan finished
	Disks      []storage.Disk `json:"disks"`      // free disks first, then sorted by name
	// Unresponsive names the devices whose reads timed out, so that their contents and partitions are unknown. Only Scan sets it.
	Unresponsive []string `json:"-"`
}

// Scanner scans the block devices of a node. It is not safe for concurrent use.
type Scanner struct {
	cfg Config
	eye *scanBuffers
}

// scanBuffers holds the buffers that are reused for all disks.
type scanBuffers struct {
	prober signature.Prober
	reader directReader
}

// NewScanner returns a Scanner that uses defaults for the unset fields of cfg.
func NewScanner(cfg Config) *Scanner {
	if cfg.Root == "" {
		cfg.Root = "/"
	}
	if cfg.MinSize == 0 {
		cfg.MinSize = DefaultMinSize
	}
	if cfg.Patience == 0 {
		cfg.Patience = DefaultPatience
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Scanner{cfg: cfg, eye: &scanBuffers{}}
}

// Scan inspects every block device. A problem with a single disk is reported as a reason why that disk is not free. A returned error
// affects all disks, and means that no disk is known to be free.
func (s *Scanner) Scan(ctx context.Context) (Inventory, error) {
	disks, unresponsive, err := s.scan(ctx)
	if err != nil {
		return Inventory{}, err
	}
	return Inventory{Generation: 1, Scanned: s.cfg.Now(), Disks: finalizeScan(disks), Unresponsive: unresponsive}, nil
}

// scan inspects each device separately.
func (s *Scanner) scan(ctx context.Context) (disks []storage.Disk, unresponsive []string, err error) {
	k, err := s.readKernel()
	if err != nil {
		return nil, nil, err
	}
	names, err := s.names()
	if err != nil {
		return nil, nil, err
	}
	glances := make([]*deviceScan, 0, len(names))
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return nil, nil, err
		}
		glances = append(glances, s.startScan(ctx, k, name))
	}
	disks = make([]storage.Disk, 0, len(names))
	for _, g := range glances {
		disks = append(disks, s.disks(ctx, g)...)
		if g.timedOut {
			unresponsive = append(unresponsive, g.kernelFacts.Name)
		}
	}
	return disks, unresponsive, ctx.Err()
}

// rescanSCSI makes the kernel reread the sizes of SCSI disks (drivers/scsi/scsi_sysfs.c, store_rescan_field). The kernel only does so
// automatically if the disk or the hypervisor signals a change. If the rescan fails, the disk keeps its known size.
func (s *Scanner) rescanSCSI(ctx context.Context) error {
	names, err := s.names()
	if err != nil {
		return err
	}
	for _, name := range names {
		if !allowedDrivers["sd"].MatchString(name) {
			continue
		}
		rescan := filepath.Join(s.cfg.Root, "sys/block", name, "device/rescan")
		asked, _ := startRead(rescan, s.cfg.Patience, func() {
			if file, err := os.OpenFile(rescan, os.O_WRONLY, 0); err == nil {
				_, _ = file.WriteString("1")
				_ = file.Close()
			}
		})
		asked.waitFor(ctx, scanStaggerDelay)
	}
	return nil
}

func (s *Scanner) names() ([]string, error) {
	d, err := openDirectory(filepath.Join(s.cfg.Root, "sys/block"))
	if err != nil {
		return nil, fmt.Errorf("list block devices: %w", err)
	}
	defer d.close()
	return d.list(".")
}

// probeDisk probes the device and derives its reasons.
func (s *Scanner) probeDisk(e *scanBuffers, k kernel, f *facts) {
	if f.logical != nil {
		s.admitLogicalVolume(k, f)
	}
	s.read(e, f)
	s.probePartitions(e, k, f)
	f.Reasons = reasons(*f, s.cfg.MinSize, s.cfg.FSID)
	if f.Free() {
		s.probeExclusive(f)
		f.Reasons = reasons(*f, s.cfg.MinSize, s.cfg.FSID)
	}
}

// requestedPath returns the path by which Config.Asked names the device, or "".
func (s *Scanner) requestedPath(name string) string {
	for _, path := range s.cfg.Asked {
		if target, err := filepath.EvalSymlinks(filepath.Join(s.cfg.Root, path)); err == nil && target == s.path(name) {
			return path
		}
	}
	return ""
}

// finalizeScan adds the reasons that involve several disks, and sorts the free disks first.
func finalizeScan(disks []storage.Disk) []storage.Disk {
	disks = markDuplicateIDs(disks)
	slices.SortFunc(disks, func(a, b storage.Disk) int {
		switch {
		case a.Free() != b.Free():
			if a.Free() {
				return -1
			}
			return 1
		default:
			return compareNames(a.Name, b.Name)
		}
	})
	return disks
}

// compareNames sorts in natural order: sdb before sdaa, nvme2n1 before nvme10n1.
func compareNames(a, b string) int {
	driver := func(name string) string { return name[:min(2, len(name))] }
	return cmp.Or(cmp.Compare(driver(a), driver(b)), cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}

// markDuplicateIDs marks disks with the same ID: several paths to one disk, or disks whose vendor reused a serial number.
func markDuplicateIDs(disks []storage.Disk) []storage.Disk {
	names := map[storage.DiskID][]string{}
	for _, d := range disks {
		if d.ID != "" {
			names[d.ID] = append(names[d.ID], d.Name)
		}
	}
	out := slices.Clone(disks)
	for i, d := range out {
		if same := names[d.ID]; len(same) > 1 {
			others := strings.Join(slices.DeleteFunc(slices.Clone(same), func(n string) bool { return n == d.Name }), ", ")
			out[i].Reasons = append(slices.Clone(d.Reasons), storage.Reason{
				Code:    storage.ReasonMultipath,
				Message: fmt.Sprintf("it has the same ID as %s: they are paths to one disk, or cannot be distinguished", others),
			})
		}
	}
	return out
}
