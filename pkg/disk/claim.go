package disk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// claimSpan is the number of bytes at each end of a disk that must be zero before the disk is used. This is a larger range than a scan
// reads.
const claimSpan = 4 << 20

// Find probes the disk with this ID, and reads no other disk. It returns fault.NotFound if there is none, and fault.Precondition if several
// disks have the ID. It waits for a hung disk, and returns fault.Unavailable if ctx is done first. To find a partition or a logical volume,
// it reads the other disks too.
func (s *Scanner) Find(ctx context.Context, id storage.DiskID) (storage.Disk, error) {
	if id.OfPart() {
		return s.findPart(ctx, string(id))
	}
	k, all, err := s.identify(ctx)
	if err != nil {
		return storage.Disk{}, err
	}
	var found []string
	for _, d := range all {
		if d.ID == id && id != "" || slices.Contains(d.Aliases, string(id)) {
			found = append(found, d.Name)
		}
	}
	switch len(found) {
	case 0:
		return storage.Disk{}, fault.New(fault.NotFound, "disk %s was not found on this machine", id)
	case 1:
		return s.await(ctx, k, found[0])
	default:
		return storage.Disk{}, fault.New(fault.Precondition, "devices %s have the same disk ID %s", strings.Join(found, ", "), id)
	}
}

// Identify lists the disks without reading them, so Contents and Reasons are empty. It lists no partitions or logical volumes.
func (s *Scanner) Identify(ctx context.Context) ([]storage.Disk, error) {
	_, all, err := s.identify(ctx)
	return all, err
}

func (s *Scanner) identify(ctx context.Context) (kernel, []storage.Disk, error) {
	k, err := s.readKernel()
	if err != nil {
		return k, nil, err
	}
	names, err := s.names()
	if err != nil {
		return k, nil, err
	}
	var all []storage.Disk
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return k, nil, err
		}
		if f := s.readFacts(k, name); f.driver != "" {
			all = append(all, f.Disk)
		}
	}
	return k, all, nil
}

// Path returns the disk's device node, which is valid until the disk is removed.
func (s *Scanner) Path(d storage.Disk) string { return s.path(d.Name) }

// Claim reserves a disk just before the first write to it. It probes the disk again, opens it exclusively and locks it. If the disk is not
// free, Claim returns a fault.Precondition error that lists the reasons.
func (s *Scanner) Claim(ctx context.Context, id storage.DiskID) (storage.Disk, *os.File, error) {
	d, err := s.Find(ctx, id)
	if err != nil {
		return d, nil, err
	}
	if !d.Free() {
		return d, nil, fault.New(fault.Precondition, "disk %s (%s) is not free, so nothing was written to it: %s", id, d.Name, d.Why())
	}
	file, err := s.openExclusive(d)
	if err != nil {
		return d, nil, err
	}
	if err := checkEndsBlank(file); err != nil {
		return d, nil, errors.Join(fault.New(fault.Precondition, "disk %s (%s) is not free, so nothing was written to it: %w; %s",
			id, d.Name, err, unknownContentsAdvice), filelock.Close(file))
	}
	return d, file, nil
}

// openExclusive opens the disk for writing, exclusively and locked. Close the file with filelock.Close.
func (s *Scanner) openExclusive(d storage.Disk) (*os.File, error) {
	file, err := s.openFor(&facts{Disk: d}, os.O_RDWR|unix.O_EXCL)
	if errors.Is(err, unix.EBUSY) {
		return nil, fault.New(fault.Busy, "disk %s (%s) is opened exclusively by another process or mount", d.ID, d.Name)
	}
	if err != nil {
		return nil, fmt.Errorf("open disk %s: %w", d.ID, err)
	}
	if err := filelock.Wrap(file).TryLock(filelock.Exclusive); err != nil {
		return nil, errors.Join(fault.New(fault.Busy, "disk %s (%s) is locked by another process", d.ID, d.Name), file.Close())
	}
	return file, nil
}

func checkEndsBlank(file *os.File) error {
	at, err := findDataAtEnds(file)
	if err == nil && at >= 0 {
		err = fmt.Errorf("there is data at byte %d", at)
	}
	return err
}

// findDataAtEnds returns the offset of the first byte within claimSpan of an end that is not zero, or -1.
func findDataAtEnds(file *os.File) (int64, error) {
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, fmt.Errorf("read its size: %w", err)
	}
	span := make([]byte, min(claimSpan, size))
	for _, at := range []int64{0, size - int64(len(span))} {
		if _, err := file.ReadAt(span, at); err != nil {
			return 0, fmt.Errorf("read it: %w", err)
		}
		if i := signature.FirstNonZero(span); i >= 0 {
			return at + int64(i), nil
		}
	}
	return -1, nil
}

// Token returns the text that a user must give to wipe the disk. The token contains the serial number and, if the disk has an OSD, the
// OSD's cluster ID, so that it cannot match another disk.
func Token(d storage.Disk) string {
	name := d.Serial
	if name == "" || IsByBay(d.ID) {
		name = string(d.ID)
	}
	token := "wipe " + name
	for _, c := range d.Contents {
		if c.OSD != nil && c.OSD.FSID != "" {
			return token + " of " + c.OSD.FSID
		}
	}
	return token
}

// isPreference reports whether a reason only keeps a disk from being chosen automatically, and does not apply to one that a user names.
func isPreference(r storage.Reason) bool {
	return r.Code == storage.ReasonSize || r.Code == storage.ReasonRemovable
}

// Untaken returns fault.Precondition, with advice on the next step, if a disk is in use or not empty. It is meant for disks that a user has
// named for a plan, so it ignores the size and whether the disk is removable.
func Untaken(d storage.Disk) error {
	var output []string
	used := false
	for _, r := range d.Reasons {
		if !isPreference(r) {
			output = append(output, r.Message)
			used = used || !r.Code.Wipeable()
		}
	}
	switch reason := strings.Join(output, "; "); {
	case len(output) == 0:
		return nil
	case used:
		return fault.New(fault.Precondition,
			"disk %s (%s) is not free: %s; use another disk, or stop what is using it (see `holdfast disks list`)", d.ID, d.Name, reason)
	default:
		return fault.New(fault.Precondition, "disk %s (%s) is not free: %s; %s", d.ID, d.Name, reason, wipeAdvice(d))
	}
}

const unknownContentsAdvice = "another program, such as Rook or a database, may still need this data: use another disk, or find out what " +
	"has written it (docs/guides/disks.md explains how to reuse a disk)"

func wipeAdvice(d storage.Disk) string {
	if d.HasUnknownContents() {
		return unknownContentsAdvice
	}
	if d.Because(storage.ReasonCeph) {
		return "a cluster, such as Rook's, may still need this OSD: use another disk (docs/guides/disks.md explains how to reuse a disk)"
	}
	return fmt.Sprintf("if its contents are no longer needed, run `holdfast disks wipe %s` to get the token for wiping it",
		shell.Quote(string(d.ID)))
}

// findForWipe is like Find, but also reports data that only Claim would find. Otherwise such a disk could be neither used nor wiped.
func (s *Scanner) findForWipe(ctx context.Context, id storage.DiskID) (storage.Disk, error) {
	d, err := s.Find(ctx, id)
	if err != nil || d.Size == 0 || slices.ContainsFunc(d.Reasons, func(r storage.Reason) bool { return !isPreference(r) }) {
		return d, err
	}
	file, err := s.open(&facts{Disk: d}, 0)
	if err != nil {
		return d, fmt.Errorf("open disk %s: %w", id, err)
	}
	defer file.Close()
	at, err := findDataAtEnds(file)
	if err != nil {
		return d, fmt.Errorf("disk %s: %w", id, err)
	}
	if at >= 0 {
		data := storage.Content{Kind: signature.Data, Offset: at}
		code, text := describe(data, s.cfg.FSID)
		d.Contents, d.Reasons = []storage.Content{data}, []storage.Reason{{Code: code, Message: text}}
	}
	return d, nil
}

// Wipe destroys all recognised contents of the disk. It writes zeros at both ends, and wherever on-disk formats keep backup copies of their
// metadata. The token must match the disk (see Token). Wipe returns an error unless the disk is blank afterwards. It does not write to a
// disk that is already blank.
func (s *Scanner) Wipe(ctx context.Context, id storage.DiskID, token string) error {
	d, err := s.findForWipe(ctx, id)
	if err != nil {
		return err
	}
	for _, r := range d.Reasons {
		if !r.Code.Wipeable() && !isPreference(r) {
			return fault.New(fault.Precondition, "disk %s (%s) was not wiped: %s", id, d.Name, r.Message)
		}
	}
	if len(d.Contents) == 0 && !d.Because(storage.ReasonPartitions) {
		return nil
	}
	if want := Token(d); token != want {
		return fault.New(fault.Denied, "disk %s (%s) contains %s; to destroy all its contents, use the token %q", id, d.Name, d.Why(), want)
	}
	file, err := s.openExclusive(d)
	if err != nil {
		return err
	}
	if err := errors.Join(zero(file, int64(d.Size)), filelock.Close(file)); err != nil {
		return fmt.Errorf("wipe disk %s: %w", id, err)
	}
	after, err := s.Find(ctx, id)
	if err != nil {
		return err
	}
	if len(after.Contents) > 0 || after.Because(storage.ReasonUnknown) {
		return fault.New(fault.Precondition, "disk %s (%s) was wiped and is still not blank: %s", id, d.Name, after.Why())
	}
	return nil
}

// Blank prepares a new device, such as a logical volume, for Claim. It zeroes the same ranges as Wipe. Otherwise old data in the underlying
// extents would look like the new device's contents.
func Blank(path string) error {
	file, err := filelock.OpenDevice(path, os.O_RDWR)
	if err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	size, err := file.Seek(0, io.SeekEnd)
	if err == nil {
		err = zero(file, size)
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("blank %s: %w", path, err)
	}
	return nil
}

// zero overwrites both ends and the locations of backup copies, and makes the kernel drop the partitions.
func zero(file *os.File, size int64) error {
	zeros := make([]byte, claimSpan)
	places := append([]int64{0, size - claimSpan}, signature.SparePlaces()...)
	for _, at := range places {
		at = max(at, 0)
		if at >= size {
			continue
		}
		if _, err := file.WriteAt(zeros[:min(claimSpan, size-at)], at); err != nil {
			return fmt.Errorf("write at byte %d: %w", at, err)
		}
	}
	if err := file.Sync(); err != nil {
		return fmt.Errorf("sync: %w", err)
	}
	err := unix.IoctlSetInt(int(file.Fd()), unix.BLKRRPART, 0)
	if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOTTY) { // the device cannot have partitions
		return fmt.Errorf("reread the partition table: %w", err)
	}
	return nil
}
