// Package sfdisk reads and writes GUID partition tables using sfdisk (util-linux), on disks that may be in use.
//
// Invariant: a partition is identified by its UUID; its number and device are looked up.
//
// It must not import the packages for the other layers of a stack.
package sfdisk

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// TypeRAID is the partition type for members of md arrays. sfdisk --list-types lists it as "Linux RAID", following UEFI's registry.
const TypeRAID = "A19D880F-05FC-4D3B-A006-743F0F84911E"

// Tool runs sfdisk, partx to update the kernel, and wipefs to find signatures.
type Tool struct{ Run command.Runner }

// Partition is an entry of a table.
type Partition struct {
	Device      string // the path of the device node
	UUID        string // in lower case
	Name        string
	Start, Size storage.Bytes
}

// Table is a disk's partition table.
type Table struct {
	GUID       string // in lower case
	Partitions []Partition
}

// Partition finds a partition by its UUID.
func (t Table) Partition(uuid string) (Partition, bool) {
	i := slices.IndexFunc(t.Partitions, func(p Partition) bool { return p.UUID == uuid })
	if i < 0 {
		return Partition{}, false
	}
	return t.Partitions[i], true
}

// dump is the output of sfdisk --json.
type dump struct {
	Table *struct {
		Label      string `json:"label"`
		ID         string `json:"id"`
		SectorSize int64  `json:"sectorsize"`
		Partitions []struct {
			Node  string `json:"node"`
			Start int64  `json:"start"`
			Size  int64  `json:"size"`
			UUID  string `json:"uuid"`
			Name  string `json:"name"`
		} `json:"partitions"`
	} `json:"partitiontable"`
}

// parse decodes sfdisk's JSON. It returns fault.Unsupported if the table is not a GPT or is invalid.
func parse(data []byte) (Table, error) {
	var d dump
	if err := json.Unmarshal(data, &d); err != nil {
		return Table{}, fault.New(fault.Unsupported, "read sfdisk's table: %w", err)
	}
	if d.Table == nil || d.Table.Label != "gpt" {
		return Table{}, fault.New(fault.Unsupported, "the disk's partition table is not a GPT")
	}
	sector := d.Table.SectorSize
	if sector != 512 && sector != 4096 {
		return Table{}, fault.New(fault.Unsupported, "unsupported sector size of %d bytes", sector)
	}
	t := Table{GUID: strings.ToLower(d.Table.ID)}
	for _, p := range d.Table.Partitions {
		if p.Start < 0 || p.Size < 0 || p.Start > 1<<50 || p.Size > 1<<50 {
			return Table{}, fault.New(fault.Unsupported, "partition %s is out of range: it starts at sector %d and has %d sectors",
				p.Node, p.Start, p.Size)
		}
		t.Partitions = append(t.Partitions, Partition{
			Device: p.Node, UUID: strings.ToLower(p.UUID), Name: p.Name,
			Start: storage.Bytes(p.Start * sector), Size: storage.Bytes(p.Size * sector),
		})
	}
	return t, nil
}

// Read reads a disk's partition table. It returns fault.NotFound if the disk has none.
func (t Tool) Read(ctx context.Context, disk string) (Table, error) {
	r, err := t.Run.Run(ctx, command.Cmd{Name: "sfdisk", Args: []string{"--json", disk}})
	if command.ExitCode(err) > 0 {
		return Table{}, fault.New(fault.NotFound, "disk %s has no partition table: %w", disk, err)
	}
	if err != nil {
		return Table{}, fmt.Errorf("read partition table: %w", err)
	}
	return parse(r.Stdout)
}

// Signatures returns the names of the signatures on a device ("LVM2_member", "gpt", "ext4"). The list is empty for a blank device.
func (t Tool) Signatures(ctx context.Context, device string) ([]string, error) {
	r, err := t.Run.Run(ctx, command.Cmd{Name: "wipefs", Args: []string{"--no-act", "--json", device}})
	if err != nil {
		return nil, fmt.Errorf("search for signatures: %w", err)
	}
	if len(strings.TrimSpace(string(r.Stdout))) == 0 {
		return nil, nil
	}
	var found struct {
		Signatures []struct {
			Type string `json:"type"`
		} `json:"signatures"`
	}
	if err := json.Unmarshal(r.Stdout, &found); err != nil {
		return nil, fault.New(fault.Unsupported, "parse the output of wipefs: %w", err)
	}
	var list []string
	for _, s := range found.Signatures {
		list = append(list, s.Type)
	}
	return list, nil
}

// Wipe removes all signatures from a device.
func (t Tool) Wipe(ctx context.Context, device string) error {
	if _, err := t.Run.Run(ctx, command.Cmd{Name: "wipefs", Args: []string{"--all", "--quiet", device}}); err != nil {
		return fmt.Errorf("wipe signatures: %w", err)
	}
	return nil
}

// sfdisk feeds a script to sfdisk. partx updates the kernel afterwards, because the kernel refuses to re-read a table that is in use.
func (t Tool) sfdisk(ctx context.Context, script string, args ...string) error {
	args = append([]string{
		"--quiet", "--no-reread", "--no-tell-kernel", "--wipe", "never", "--wipe-partitions", "always", "--lock=yes",
	}, args...)
	_, err := t.Run.Run(ctx, command.Cmd{Name: "sfdisk", Args: args, Stdin: strings.NewReader(script)})
	return err
}

// Label writes an empty partition table whose usable space starts at the given byte offset. Without an explicit offset, sfdisk would round
// it up to the optimal I/O size, which is several MiB for some disks.
func (t Tool) Label(ctx context.Context, disk, guid string, first storage.Bytes) error {
	sector, err := t.sectorSize(ctx, disk)
	if err != nil {
		return err
	}
	if err := t.sfdisk(ctx, fmt.Sprintf("label: gpt\nlabel-id: %s\nfirst-lba: %d\n", guid, first/sector), disk); err != nil {
		return fmt.Errorf("label %s: %w", disk, err)
	}
	return t.Tell(ctx, disk)
}

// sectorSize returns the disk's logical sector size, in bytes.
func (t Tool) sectorSize(ctx context.Context, disk string) (storage.Bytes, error) {
	r, err := t.Run.Run(ctx, command.Cmd{Name: "blockdev", Args: []string{"--getss", disk}})
	if err != nil {
		return 0, fmt.Errorf("read sector size: %w", err)
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(r.Stdout)), 10, 64)
	if err != nil || n < 512 || n > 1<<16 {
		return 0, fault.New(fault.Unsupported, "disk %s: unsupported sector size %q", disk, r.Stdout)
	}
	return storage.Bytes(n), nil
}

// TypeCephDB is the partition type for the DB of a Ceph OSD (block.db).
const TypeCephDB = "30CD0809-C2B2-499C-8879-2D6B78529876"

// Add adds a partition of a type, such as TypeRAID. Sizes must be multiples of the disk's sector size. They are passed to sfdisk in
// sectors, because sfdisk rounds sizes that have a unit to the optimal I/O size.
func (t Tool) Add(ctx context.Context, disk string, p Partition, kind string) error {
	sector, err := t.sectorSize(ctx, disk)
	if err != nil {
		return err
	}
	script := fmt.Sprintf("start=%d, size=%d, type=%s, uuid=%s, name=\"%s\"\n", p.Start/sector, p.Size/sector, kind, p.UUID, p.Name)
	added := func(x Partition) bool { return strings.EqualFold(x.UUID, p.UUID) }
	if err := t.editAndVerify(ctx, disk, added, func() error { return t.sfdisk(ctx, script, "--append", "--force", disk) }); err != nil {
		return fmt.Errorf("add partition %s to %s: %w", p.Name, disk, err)
	}
	return t.Tell(ctx, disk)
}

// numberOf returns a partition's number as text.
func numberOf(p Partition) string {
	return p.Device[len(strings.TrimRight(p.Device, "0123456789")):] // sda1, nvme0n1p1, NAME-part1
}

// force runs an sfdisk command that takes no script, on a disk that may be in use.
func (t Tool) force(ctx context.Context, args ...string) error {
	args = append([]string{"--quiet", "--no-reread", "--no-tell-kernel", "--lock=yes", "--force"}, args...)
	_, err := t.Run.Run(ctx, command.Cmd{Name: "sfdisk", Args: args})
	return err
}

// Delete removes a partition from a disk's table.
func (t Tool) Delete(ctx context.Context, disk string, p Partition) error {
	number := numberOf(p)
	deleted := func(x Partition) bool { return numberOf(x) == number }
	if err := t.editAndVerify(ctx, disk, deleted, func() error { return t.force(ctx, "--delete", disk, number) }); err != nil {
		return fmt.Errorf("delete partition %s: %w", p.Device, err)
	}
	return t.Tell(ctx, disk)
}

// Resize sets the size of partition number n and keeps its content.
func (t Tool) Resize(ctx context.Context, disk string, n int, size storage.Bytes) error {
	sector, err := t.sectorSize(ctx, disk)
	if err != nil {
		return err
	}
	script := fmt.Sprintf(",%d\n", size/sector)
	args := []string{
		"--quiet", "--no-reread", "--no-tell-kernel", "--wipe", "never", "--wipe-partitions", "never", "--lock=yes", "--force",
		"--partno", fmt.Sprint(n), disk,
	}
	err = t.editAndVerify(ctx, disk, func(x Partition) bool { return numberOf(x) == strconv.Itoa(n) }, func() error {
		_, err := t.Run.Run(ctx, command.Cmd{Name: "sfdisk", Args: args, Stdin: strings.NewReader(script)})
		return err
	})
	if err != nil {
		return fmt.Errorf("resize partition %d of %s: %w", n, disk, err)
	}
	return t.Tell(ctx, disk)
}

// Relocate moves the table's backup to the end of a disk that has grown.
func (t Tool) Relocate(ctx context.Context, disk string) error {
	none := func(Partition) bool { return false }
	err := t.editAndVerify(ctx, disk, none, func() error { return t.force(ctx, "--relocate", "gpt-bak-std", disk) })
	if err != nil {
		return fmt.Errorf("move the backup partition table of %s: %w", disk, err)
	}
	return nil
}

// Tell updates the kernel's partitions of a disk from the table, even while some are in use.
func (t Tool) Tell(ctx context.Context, disk string) error {
	if _, err := t.Run.Run(ctx, command.Cmd{Name: "partx", Args: []string{"--update", disk}}); err != nil && command.ExitCode(err) < 0 {
		return fmt.Errorf("update the kernel's partitions of %s: %w", disk, err)
	}
	return nil
}

// Clear removes a disk's table; its partitions vanish.
func (t Tool) Clear(ctx context.Context, disk string) error {
	if _, err := t.Run.Run(ctx, command.Cmd{Name: "partx", Args: []string{"--delete", disk}}); err != nil && command.ExitCode(err) < 0 {
		return fmt.Errorf("remove the partitions of %s from the kernel: %w", disk, err)
	}
	return t.Wipe(ctx, disk)
}
