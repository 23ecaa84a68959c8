package md

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// The position of the partial parity log (PPL) on each member, in 512-byte sectors from the member's start. mdadm puts the PPL directly
// after the superblock, and fails ("Not enough space to add ppl") if the bad block log occupies that space. Every member has a bad block
// log unless mdadm.conf(5) disables it. The kernel accepts any position before the data (Documentation/admin-guide/md.rst, ppl_sector and
// ppl_size).
//
// The PPL is 1 MiB long, as with mdadm, and starts after everything that mdadm puts before the data. The bad block log is at sector 24, 144
// or 272, depending on the member's size, or at sector 2064 on a member that is added while the array has a PPL (mdadm: super1.c,
// write_init_super1, choose_bm_space).
const (
	logAt     = 4096
	logLength = 2048
)

// The layout of the log's header (linux/raid/md_p.h, struct ppl_header): 512 reserved bytes of 0xff, the signature, 4 bytes of padding, an
// 8-byte generation, the number of entries, and the checksum. The signature and the checksum are both CRC-32C; the signature is computed
// over the array's UUID (drivers/md/raid5-ppl.c, ppl_init_log).
const (
	logHeader   = 4096
	signatureAt = 512
	checksumAt  = 532
)

// emptyLog returns the header of a log without entries.
func emptyLog(uuid string) ([]byte, error) {
	id, err := hex.DecodeString(strings.ReplaceAll(uuid, "-", ""))
	if err != nil || len(id) != 16 {
		return nil, fault.New(fault.Invalid, "the array UUID must be 32 hexadecimal digits, not %q", uuid)
	}
	table := crc32.MakeTable(crc32.Castagnoli)
	buf := make([]byte, logHeader)
	for i := range signatureAt {
		buf[i] = 0xff
	}
	binary.LittleEndian.PutUint32(buf[signatureAt:], crc32.Checksum(id, table))
	binary.LittleEndian.PutUint32(buf[checksumAt:], crc32.Checksum(buf, table))
	return buf, nil
}

// addLog adds a partial parity log to an array that is in sync. It writes an empty log to each member, then enables the log in the kernel.
func (t Tool) addLog(a Array) error {
	header, err := emptyLog(a.UUID)
	if err != nil {
		return err
	}
	for _, m := range a.Members {
		if err := t.addMemberLog(a, m, header); err != nil {
			return fmt.Errorf("add a partial parity log (PPL) to array %s: %w", a.Device, err)
		}
	}
	return t.set(a.Device, "consistency_policy", "ppl")
}

func (t Tool) addMemberLog(a Array, m Member, header []byte) error {
	r := &attributes{dir: filepath.Join(t.Sys, "block", a.Device, "md", "dev-"+m.Device)}
	data := r.number("offset")
	if r.err != nil {
		return fault.New(fault.Unsupported, "read the data offset of %s: %v", m.Device, r.err)
	}
	if data < logAt+logLength {
		return fault.New(fault.Unsupported, "the data on %s starts at sector %d, so there is no space for a partial parity log", m.Device, data)
	}
	if err := writeAt("/dev/"+m.Device, header, logAt*512); err != nil {
		return err
	}
	if err := t.set(a.Device, "dev-"+m.Device+"/ppl_sector", strconv.Itoa(logAt)); err != nil {
		return err
	}
	return t.set(a.Device, "dev-"+m.Device+"/ppl_size", strconv.Itoa(logLength))
}

const (
	// allSectors is beyond the end of any array. No other program writes this number to suspend_hi.
	allSectors = "4611686018427387903"
	// drainTimeout limits how long removeLog blocks writes. It is enough for disks that must spin up.
	drainTimeout = 30 * time.Second
)

// removeLog removes the partial parity log while no write uses it. Since Linux 6.7, the kernel itself only waits until the writes are
// acknowledged (raid5_change_consistency_policy no longer quiesces the array). It then frees the log under the stripes and the cache
// flushes that follow each write, and crashes.
func (t Tool) removeLog(ctx context.Context, a Array) error {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	a.WritesBlocked = true
	err := t.set(a.Device, "suspend_lo", "0")
	if err == nil {
		err = t.set(a.Device, "suspend_hi", allSectors)
	}
	if err == nil {
		err = t.drain(ctx, a)
	}
	if err == nil {
		err = t.set(a.Device, "consistency_policy", "resync")
	}
	if err = errors.Join(err, t.ResumeWrites(a)); err != nil {
		return fmt.Errorf("remove the parity log of array %s: %w", a.Device, err)
	}
	return nil
}

// drain waits for the stripes, and then for the cache flushes that they have started. No counter shows those, but a disk completes them
// before a later flush.
func (t Tool) drain(ctx context.Context, a Array) error {
	r := &attributes{dir: filepath.Join(t.Sys, "block", a.Device, "md")}
	err := wait.Until(ctx, time.Millisecond, func() (bool, error) { return r.text("stripe_cache_active") == "0", r.err })
	for _, m := range a.Members {
		if err != nil || m.Faulty {
			continue
		}
		var device *os.File
		if device, err = os.Open("/dev/" + m.Device); err == nil {
			err = errors.Join(device.Sync(), device.Close())
		}
	}
	return err
}

// ResumeWrites unblocks the writes of an array after a process was killed in Protect. It does nothing to other arrays.
func (t Tool) ResumeWrites(a Array) error {
	if !a.WritesBlocked {
		return nil
	}
	return t.set(a.Device, "suspend_hi", "0")
}

// writeAt writes to a device synchronously.
func writeAt(device string, data []byte, at storage.Bytes) error {
	f, err := os.OpenFile(device, os.O_WRONLY|os.O_SYNC, 0)
	if err != nil {
		return fmt.Errorf("write parity log: %w", err)
	}
	if _, err := f.WriteAt(data, int64(at)); err != nil {
		f.Close()
		return fmt.Errorf("write partial parity log (PPL) to %s: %w", device, err)
	}
	return f.Close()
}
