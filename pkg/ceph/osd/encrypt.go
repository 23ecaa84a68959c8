package osd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// An encrypted OSD is inside a LUKS2 volume on the whole disk. The header's label field identifies the OSD, and its subsystem field
// identifies the cluster, so the OSD can be recognized without its key. The monitors store the key.

// mapperName returns the name of the opened volume below /dev/mapper.
func mapperName(uuid string) string { return signature.LabelOfOSD + uuid }

func mappedDevice(uuid string) string { return "/dev/mapper/" + mapperName(uuid) }

// EncryptionKeyPrefix starts the names of the LUKS keys in the monitors' key-value store.
const EncryptionKeyPrefix = commands.LUKSKeyPrefix

// EncryptionKeyName returns the name of an OSD's LUKS key in the monitors' key-value store.
func EncryptionKeyName(uuid string) string { return commands.LUKSKeyName(uuid) }

// DecryptedDevice returns the device of an encrypted OSD, which exists while the OSD is open.
func DecryptedDevice(uuid string) string { return mappedDevice(uuid) }

// OpenEncryption opens the encrypted OSD on a device, for a caller that already has the key and cannot query the monitors.
func OpenEncryption(ctx context.Context, run command.Runner, device, uuid string, key storage.Secret) error {
	return (&Node{Run: run}).encryption().cryptsetup(ctx, key, "open", "--type", "luks2", "--key-file", "-", device, mapperName(uuid))
}

// CloseEncryption closes an encrypted OSD, if it is open.
func CloseEncryption(ctx context.Context, run command.Runner, uuid string) error {
	return (&Node{Run: run}).encryption().closeEncryption(ctx, uuid)
}

// checkEncrypted checks whether the disk has this OSD's LUKS header.
func (n encryption) checkEncrypted(ctx context.Context, r Request) (State, error) {
	d, err := n.Disks.Find(ctx, r.Disk)
	if err != nil {
		return Todo, err
	}
	osd := disk.OSDLabel(d)
	switch {
	case osd != nil && osd.UUID == r.UUID && osd.Encrypted:
		return Done, nil
	case osd != nil:
		_, err := n.ownOSD(d)
		return Todo, errors.Join(err, fault.New(fault.Precondition, "disk %s contains %s", d.ID, osdName(*osd)))
	default:
		return Todo, nil
	}
}

func (n encryption) encrypt(ctx context.Context, r Request) error {
	d, file, err := n.Disks.Claim(ctx, r.Disk)
	if err != nil {
		return err
	}
	if err := filelock.Close(file); err != nil {
		return fmt.Errorf("release the disk: %w", err)
	}
	key, err := n.luksKey(ctx, r.UUID)
	if err != nil {
		return err
	}
	return n.luksFormat(ctx, key, mapperName(r.UUID), n.Disks.Path(d))
}

func (n encryption) luksFormat(ctx context.Context, key storage.Secret, label, device string) error {
	// The key is long and random, so key stretching would add nothing.
	return n.cryptsetup(ctx, key, "luksFormat", "--type", "luks2", "--batch-mode", "--cipher", "aes-xts-plain64", "--key-size", "512",
		"--pbkdf", "pbkdf2", "--pbkdf-force-iterations", "1000", "--label", label, "--subsystem", signature.SubsystemOfOSD+n.FSID,
		"--key-file", "-", device)
}

func (n encryption) luksKey(ctx context.Context, uuid string) (storage.Secret, error) {
	out, err := commands.ConfigKeyGet(ctx, n.Cluster, EncryptionKeyName(uuid))
	if errors.Is(err, fault.NotFound) {
		return storage.Secret{}, fault.New(fault.NotFound, "the monitors have no encryption key of OSD %s. If they were rebuilt and you have "+
			"a key export, run `holdfast down` and `holdfast rescue --keys FILE`", uuid)
	}
	if err != nil {
		return storage.Secret{}, fmt.Errorf("fetch the encryption key of OSD %s: %w", uuid, err)
	}
	return storage.NewSecret(strings.TrimSpace(string(out))), nil
}

func (n encryption) cryptsetup(ctx context.Context, key storage.Secret, args ...string) error {
	_, err := n.Run.Run(ctx, command.Cmd{
		Name: "cryptsetup", Args: args, Stdin: strings.NewReader(key.Reveal()), Env: []string{"DM_DISABLE_UDEV=" + noUdev()},
	})
	return err
}

// noUdev returns the value of DM_DISABLE_UDEV, so that device-mapper does not wait for a missing udev.
func noUdev() string {
	if _, err := os.Stat("/run/udev/control"); err != nil {
		return "1"
	}
	return ""
}

// labelAndDevice returns the BlueStore label of the OSD on a disk, and the OSD's device. The device is the disk itself or, for an encrypted
// OSD, the decrypted device, which this function opens. If there is no label yet, it returns the device and fault.NotFound.
func (n encryption) labelAndDevice(ctx context.Context, d storage.Disk) (storage.OSD, string, error) {
	osd := disk.OSDLabel(d)
	switch {
	case osd == nil:
		return storage.OSD{}, n.Disks.Path(d), fault.New(fault.NotFound, "disk %s contains no OSD", d.ID)
	case !osd.Encrypted:
		return *osd, n.Disks.Path(d), nil
	}
	if _, err := n.ownOSD(d); err != nil {
		return storage.OSD{}, "", err
	}
	if err := n.openEncryption(ctx, d, osd.UUID); err != nil {
		return storage.OSD{}, "", err
	}
	device := mappedDevice(osd.UUID)
	label, err := readLabel(device)
	return label, device, err
}

func (n encryption) openEncryption(ctx context.Context, d storage.Disk, uuid string) error {
	if _, err := os.Stat(mappedDevice(uuid)); err == nil {
		return nil
	}
	key, err := n.luksKey(ctx, uuid)
	if err != nil {
		return err
	}
	if err := OpenEncryption(ctx, n.Run, n.Disks.Path(d), uuid, key); err != nil {
		return err
	}
	// RookEncryption may have returned the volume since d was read. It removes the label before it looks for the mapping.
	if now, err := n.Disks.Find(ctx, d.ID); err == nil && luksOf(now).Label != luksOf(d).Label {
		return errors.Join(fault.New(fault.Aborted, "another program has taken disk %s", d.ID), n.closeEncryption(ctx, uuid))
	}
	return nil
}

// closeEncryption closes the decrypted device, if it is open.
func (n encryption) closeEncryption(ctx context.Context, uuid string) error {
	if _, err := os.Stat(mappedDevice(uuid)); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return n.cryptsetup(ctx, storage.NewSecret(""), "close", mapperName(uuid))
}

// encryptionHeader is the size of cryptsetup's default LUKS2 header.
const encryptionHeader = 16 * storage.MiB

// usedBytes returns how much of its disk an OSD uses, including the LUKS header. It is 0 for an encrypted OSD that is not open.
func usedBytes(label storage.OSD) storage.Bytes {
	if !label.Encrypted {
		return label.Size
	}
	inside, err := readLabel(mappedDevice(label.UUID))
	if err != nil {
		return 0
	}
	return inside.Size + encryptionHeader
}

// readLabel reads the label at the start of a device.
func readLabel(device string) (storage.OSD, error) {
	f, err := os.Open(device)
	if err != nil {
		return storage.OSD{}, fmt.Errorf("open %s: %w", device, err)
	}
	defer f.Close()
	head := make([]byte, signature.LabelSize)
	if _, err := io.ReadFull(f, head); err != nil {
		return storage.OSD{}, fmt.Errorf("read %s: %w", device, err)
	}
	content, ok := signature.ParseLabel(head)
	if !ok { // a new LUKS volume decrypts to random data
		return storage.OSD{}, fault.New(fault.NotFound, "%s contains no OSD", device)
	}
	return *content.OSD, nil
}
