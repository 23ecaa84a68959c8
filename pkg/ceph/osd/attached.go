package osd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// Attached is an OSD whose devices Kubernetes has attached to this container. It needs no access to the monitors besides the OSD's own
// key, because the operator registers and removes the OSD.
type Attached struct {
	ID         int
	UUID, FSID string
	Device     string
	DB         string         // "" if the DB is on Device
	Key        storage.Secret // the LUKS key; empty for an OSD without encryption
	Paths      config.Paths
	Run        command.Runner
}

// Register adds an OSD with new keys to the cluster, unless its UUID exists, and returns its ID. The request's disks are not used.
func Register(ctx context.Context, cluster Cluster, r Request) (int, error) {
	if err := CheckClass(r.Class); err != nil {
		return 0, err
	}
	e, err := (&Node{Cluster: cluster}).creation().ensureEntry(ctx, r)
	return e.ID, err
}

func (a Attached) node() *Node { return &Node{Run: a.Run, FSID: a.FSID, Paths: a.Paths} }

// Format creates the store of an OSD that has never run, and can be repeated after a crash. It refuses a device with other contents.
// isFresh accepts unrecognised bytes, which a volume that a cloud has just created and encrypted may return.
func (a Attached) Format(ctx context.Context, encrypt, isFresh bool) (err error) {
	defer func() { err = errors.Join(err, a.Close(context.WithoutCancel(ctx))) }()
	if err := a.Close(ctx); err != nil {
		return err
	}
	for _, device := range []string{a.Device, a.DB} {
		if err := a.checkFormattable(device, isFresh); err != nil {
			return err
		}
	}
	device := a.Device
	if encrypt {
		if device, err = a.ensureEncryption(ctx); err != nil {
			return err
		}
	}
	return Run(ctx, []Step{{
		Kind: kindMkfs, What: "create the OSD's store", do: func(ctx context.Context) error { return a.mkfs(ctx, device) },
		check: func(context.Context) (State, error) {
			label, err := readLabel(device)
			if label.Ready && label.OnClaim {
				return Done, nil
			}
			if errors.Is(err, fault.NotFound) {
				err = nil
			}
			return Todo, err
		},
	}}, nil)
}

func (a Attached) checkFormattable(device string, isFresh bool) error {
	if device == "" {
		return nil
	}
	d, err := disk.Inspect(device, a.FSID)
	if err != nil || len(d.Contents) == 0 {
		return err
	}
	if first := d.Contents[0]; first.OSD != nil && first.OSD.UUID == a.UUID || isFresh && first.Kind == signature.Data {
		return nil
	}
	return fault.New(fault.Precondition, "the volume is not empty, so nothing was written to it: %s. Erase the volume if its data is not "+
		"needed, or replace the claim (docs/guides/operator-claims.md)", d.Why())
}

// ensureEncryption returns the decrypted device. An interrupted luksFormat can leave a header without a key, which is replaced.
func (a Attached) ensureEncryption(ctx context.Context) (string, error) {
	if a.Key.Reveal() == "" {
		return "", errNoKey
	}
	if OpenEncryption(ctx, a.Run, a.Device, a.UUID, a.Key) == nil {
		return mappedDevice(a.UUID), nil
	}
	if err := a.node().encryption().luksFormat(ctx, a.Key, signature.LabelOfClaim+a.UUID, a.Device); err != nil {
		return "", err
	}
	return mappedDevice(a.UUID), OpenEncryption(ctx, a.Run, a.Device, a.UUID, a.Key)
}

var errNoKey = fault.New(fault.Precondition, "the OSD is encrypted, but its Secret has no LUKS key: restore that Secret")

// mkfs marks the label last, so the mark also shows that the store is complete.
func (a Attached) mkfs(ctx context.Context, device string) error {
	if err := a.linkStore(device); err != nil {
		return err
	}
	if _, err := a.Run.Run(ctx, a.Paths.OSDMkfsCommand(config.OSDRef(a.ID), a.UUID)); err != nil {
		return err
	}
	if a.DB != "" {
		if err := a.node().dbDevices().labelDB(ctx, device, a.DB); err != nil {
			return err
		}
	}
	return a.node().dbDevices().setLabelKey(ctx, device, signature.KeyOnClaim, "1")
}

func (a Attached) linkStore(device string) error {
	n := a.node()
	if err := n.creation().freshStore(a.ID, device); err != nil || a.DB == "" {
		return err
	}
	return setLink(filepath.Join(n.store(a.ID), config.DBLink), a.DB)
}

// Unlock checks that the device has this OSD and no other user, and returns the device with its store. The header decides whether that is
// a decrypted device. The caller must call Close.
func (a Attached) Unlock(ctx context.Context) (string, error) {
	if err := a.Close(ctx); err != nil { // an earlier pod's mapping may refer to a device that was detached, or have its old size
		return "", err
	}
	d, err := disk.Inspect(a.Device, a.FSID)
	switch found := disk.OSDLabel(d); {
	case err != nil:
		return "", err
	case found == nil || d.Contents[0].Offset > 0: // only a backup copy of the label is left
		return "", fault.New(fault.Precondition, "the volume no longer contains its OSD, and is never formatted again: restore the volume, "+
			"or remove the OSD (docs/guides/operator-claims.md)")
	case found.UUID != a.UUID || found.FSID != a.FSID:
		return "", fault.New(fault.Precondition, "the volume contains %s with the UUID %s instead of %s: bind the claim to the right volume",
			signature.DescribeOSD(*found), found.UUID, a.UUID)
	case !found.Encrypted:
		return a.Device, nil
	case a.Key.Reveal() == "":
		return "", errNoKey
	}
	return mappedDevice(a.UUID), OpenEncryption(ctx, a.Run, a.Device, a.UUID, a.Key)
}

// Open creates the data directory from which the daemon starts. The caller must call Close.
func (a Attached) Open(ctx context.Context) error {
	device, err := a.Unlock(ctx)
	if err != nil {
		return err
	}
	label, err := readLabel(device)
	if err != nil {
		return err
	}
	if label.SeparateDB && a.DB == "" {
		return fault.New(fault.Precondition,
			"the claim with the DB of %s is missing: restore it, or remove the OSD (docs/guides/operator-claims.md)",
			name(a.ID))
	}
	if err := cmp.Or(a.admitRelease(ctx, device), a.linkStore(device)); err != nil {
		return err
	}
	return a.node().activator().prime(ctx, a.ID, device)
}

// Expand extends an open OSD to its whole devices, unless the OSD already fills a volume of the given size and its DB device. It does
// nothing for the size 0.
func (a Attached) Expand(ctx context.Context, volume storage.Bytes) error {
	isSmall, err := hasUnusedSpace(a.Paths.Block(a.ID), volume-encryptionHeader)
	if err == nil && !isSmall && a.DB != "" && volume > 0 {
		isSmall, err = hasUnusedSpace(a.DB, math.MaxInt64)
	}
	if err != nil || !isSmall {
		return err
	}
	return a.node().growth().expandStore(ctx, a.ID)
}

// hasUnusedSpace reports whether the size in a device's label is below both the device's size and the limit.
func hasUnusedSpace(device string, limit storage.Bytes) (bool, error) {
	label, err := readLabel(device)
	if err != nil {
		return false, err
	}
	size, err := sizeOfDevice(device)
	return min(size, limit)-label.Size >= blockSize, err
}

// cryptsetupInactive is the exit code of `cryptsetup close` if there is no such mapping.
const cryptsetupInactive = 4

// Close removes the decrypted device, which would keep the volume from being detached. It fails while a daemon uses the device. A mapping
// of another container has no file in this container's /dev, so only cryptsetup can find it.
func (a Attached) Close(ctx context.Context) error {
	if a.Key.Reveal() == "" {
		return nil
	}
	err := a.node().encryption().cryptsetup(ctx, storage.NewSecret(""), "close", mapperName(a.UUID))
	if err == nil || command.ExitCode(err) == cryptsetupInactive {
		return nil
	}
	return fmt.Errorf("close the encrypted volume: %w", err)
}

func sizeOfDevice(device string) (storage.Bytes, error) {
	f, err := os.Open(device)
	if err != nil {
		return 0, fmt.Errorf("open %s: %w", device, err)
	}
	defer f.Close()
	end, err := f.Seek(0, io.SeekEnd)
	return storage.Bytes(end), err
}
