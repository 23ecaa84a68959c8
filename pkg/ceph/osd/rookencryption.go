package osd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// RookEncryption is the LUKS volume of an OSD that ceph-volume created on a logical volume, during a take-over from Rook.
//
// An agent ignores the volume until its header has Holdfast's label. The mapping is renamed and never closed, so no step needs the key.
type RookEncryption struct {
	Runner     command.Runner
	Disks      *disk.Scanner
	Paths      config.Paths
	ID         int
	UUID, FSID string // of the OSD and of the cluster
}

// rookVolume is the state of a LUKS volume before the take-over.
type rookVolume struct {
	UUID string `json:"osd_uuid"`
	// Mapping is ceph-volume's name for the open volume, which is the UUID of the logical volume.
	Mapping   string `json:"mapping"`
	Label     string `json:"label"`
	Subsystem string `json:"subsystem"`
}

// The files in the OSD's directory.
const (
	rookVolumeFile = "rook-volume.json"
	rookHeaderFile = "rook-luks-header"
)

// Run runs the command check, take or return. Each can be interrupted and repeated. Only check may run while the OSD does.
func (e RookEncryption) Run(ctx context.Context, verb string) error {
	switch verb {
	case "check":
		if err := e.save(ctx); err != nil {
			return err
		}
	case "take":
	case "return":
		return e.giveBack(ctx)
	default:
		return fault.New(fault.Invalid, "%q is not check, take or return", verb)
	}
	v, err := e.load()
	if err != nil {
		return err
	}
	d, err := e.find(ctx, v.Mapping)
	if err != nil || verb == "check" {
		return err
	}
	if err := e.rename(ctx, v.Mapping, mapperName(e.UUID)); err != nil {
		return err
	}
	return e.label(ctx, d, mapperName(e.UUID), signature.SubsystemOfOSD+e.FSID)
}

// giveBack also succeeds if the disk is dead or the record is lost, because the return of all other daemons waits for it.
func (e RookEncryption) giveBack(ctx context.Context) error {
	v, unknown := e.load()
	parts, _ := e.Disks.Parts(ctx) // an error is about a device that does not respond
	if i := slices.IndexFunc(parts, func(d storage.Disk) bool { return luksOf(d).Label == mapperName(e.UUID) }); i >= 0 {
		if id := strings.TrimPrefix(string(parts[i].ID), string(volumeOf(""))); unknown != nil && len(id) == 32 {
			v.Mapping = strings.Join([]string{id[:6], id[6:10], id[10:14], id[14:18], id[18:22], id[22:26], id[26:]}, "-") // as LVM writes it
			v.Label, v.Subsystem, unknown = "", signature.SubsystemOfOSD+e.UUID, nil
		}
		if err := e.label(ctx, parts[i], v.Label, v.Subsystem); err != nil {
			return err
		}
	}
	if unknown == nil {
		return e.rename(ctx, mapperName(e.UUID), v.Mapping)
	}
	return nil
}

func (e RookEncryption) file(base string) string {
	return filepath.Join(e.Paths.Data(config.OSDRef(e.ID)), base)
}

func (e RookEncryption) load() (v rookVolume, err error) {
	text, err := os.ReadFile(e.file(rookVolumeFile))
	if err == nil {
		err = json.Unmarshal(text, &v)
	}
	if errors.Is(err, os.ErrNotExist) || err == nil && v.UUID != e.UUID {
		return v, fault.New(fault.NotFound, "ceph-volume has opened no logical volume with %s on this node", name(e.ID))
	}
	if err != nil {
		return v, fmt.Errorf("read %s: %w", e.file(rookVolumeFile), err)
	}
	return v, nil
}

// save identifies the volume by the BlueStore label inside of it, and saves its header. It does nothing unless ceph-volume has it open.
func (e RookEncryption) save(ctx context.Context) error {
	for _, mapping := range cryptMappings() {
		d, err := e.Disks.Find(ctx, volumeOf(mapping))
		if err != nil {
			continue
		}
		if inside, err := readLabel("/dev/mapper/" + mapping); err != nil || inside.UUID != e.UUID || inside.FSID != e.FSID {
			continue
		}
		if _, err := e.find(ctx, mapping); err != nil || luksOf(d).Label == mapperName(e.UUID) {
			return err
		}
		temporary := e.file(rookHeaderFile + ".new")
		if err := errors.Join(os.MkdirAll(filepath.Dir(temporary), 0o750), os.RemoveAll(temporary)); err != nil {
			return err
		}
		defer os.Remove(temporary)
		if err := e.tool(ctx, "cryptsetup", "luksHeaderBackup", "--header-backup-file", temporary, e.Disks.Path(d)); err != nil {
			return err
		}
		header, err := os.ReadFile(temporary)
		if err == nil {
			err = durable.WriteFile(e.file(rookHeaderFile), header, 0o600)
		}
		if err != nil {
			return fmt.Errorf("save the LUKS header of %s: %w", name(e.ID), err)
		}
		_, subsystem, _ := strings.Cut(luksOf(d).Detail, ", ")
		text, _ := json.Marshal(rookVolume{e.UUID, mapping, luksOf(d).Label, subsystem}) // it has only strings
		return durable.WriteFile(e.file(rookVolumeFile), text, 0o600)
	}
	return nil
}

func volumeOf(mapping string) storage.DiskID {
	return storage.LogicalVolumeDisk(strings.ReplaceAll(mapping, "-", ""))
}

// luksOf returns the zero value if the device has no LUKS header.
func luksOf(d storage.Disk) (header storage.Content) {
	if i := slices.IndexFunc(d.Contents, func(c storage.Content) bool { return c.Kind == "crypto_LUKS" && c.Offset == 0 }); i >= 0 {
		header = d.Contents[i]
	}
	return header
}

// find returns a logical volume if its header can take a label.
func (e RookEncryption) find(ctx context.Context, mapping string) (storage.Disk, error) {
	d, err := e.Disks.Find(ctx, volumeOf(mapping))
	switch {
	case err != nil:
		return d, fmt.Errorf("find the logical volume of %s, which must be active: %w", name(e.ID), err)
	case !strings.HasPrefix(luksOf(d).Detail, "version 2"):
		return d, fault.New(fault.Unsupported, "%s is not encrypted with LUKS2: run `kubectl holdfast takeover back`, and let Rook replace it",
			name(e.ID))
	}
	return d, nil
}

// cryptMappings returns the names of the open LUKS volumes. It queries the kernel, because an interrupted rename leaves an outdated node.
func cryptMappings() (names []string) {
	dirs, _ := filepath.Glob("/sys/block/dm-*/dm") // fails only for a bad pattern
	for _, dir := range dirs {
		uuid, _ := os.ReadFile(filepath.Join(dir, "uuid")) // the device may have just been removed
		if text, err := os.ReadFile(filepath.Join(dir, "name")); err == nil && strings.HasPrefix(string(uuid), "CRYPT-LUKS") {
			names = append(names, strings.TrimSpace(string(text)))
		}
	}
	return names
}

func (e RookEncryption) rename(ctx context.Context, from, to string) error {
	if slices.Contains(cryptMappings(), from) {
		if err := e.tool(ctx, "dmsetup", "rename", from, to); err != nil {
			return err
		}
	}
	return e.tool(ctx, "dmsetup", "mknodes")
}

func (e RookEncryption) label(ctx context.Context, d storage.Disk, label, subsystem string) error {
	if _, now, _ := strings.Cut(luksOf(d).Detail, ", "); now == subsystem && luksOf(d).Label == label {
		return nil
	}
	return e.tool(ctx, "cryptsetup", "config", "--label="+label, "--subsystem="+subsystem, e.Disks.Path(d))
}

func (e RookEncryption) tool(ctx context.Context, program string, args ...string) error {
	_, err := e.Runner.Run(ctx, command.Cmd{Name: program, Args: args, Env: []string{"DM_DISABLE_UDEV=" + noUdev()}})
	return err
}
