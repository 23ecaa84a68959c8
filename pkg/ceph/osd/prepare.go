package osd

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// Prepare returns the steps that create a new OSD on a free disk.
func (n *Node) Prepare(r Request) ([]Step, error) {
	steps, err := n.creation().creationSteps(r)
	if err != nil {
		return nil, err
	}
	if r.Weight > 0 {
		steps = append(steps, n.replacementWeightStep(r))
	}
	if r.WeightlessIn != "" {
		steps = append(steps, n.placeStep(r))
	}
	steps = append(steps, n.activator().activation(r.UUID, r.Disk), n.creation().markInStep(r.UUID))
	if r.Class != "" {
		steps = append(steps, n.creation().setClassStep(r))
	}
	if r.OwnWeight > 0 {
		steps = append(steps, n.ownWeightStep(r))
	}
	if r.Replace != nil {
		steps = append(steps, n.creation().refillStep(*r.Replace))
	}
	return steps, nil
}

// Make creates an OSD's store on a free disk. The caller starts the daemon.
func (n *Node) Make(ctx context.Context, r Request) error {
	steps, err := n.creation().creationSteps(r)
	if err != nil {
		return err
	}
	if err := Run(ctx, steps, nil); err != nil {
		return err
	}
	_, err = n.activator().prepareStore(ctx, r.UUID, r.Disk)
	return err
}

// creationSteps returns the steps up to and including BlueStore's mkfs.
func (n creation) creationSteps(r Request) ([]Step, error) {
	if err := r.validate(); err != nil {
		return nil, err
	}
	steps := []Step{
		{Kind: "osd-claim", What: "make sure that the disk is free", check: func(ctx context.Context) (State, error) {
			return n.checkClaimed(ctx, r)
		},
			do: func(ctx context.Context) error { return n.claim(ctx, r.Disk) }, verify: noop},
		{Kind: "osd-register", What: "register the OSD", check: func(ctx context.Context) (State, error) { return n.checkRegistered(ctx, r) },
			do: func(ctx context.Context) error { return n.register(ctx, r) }},
	}
	if r.DB != nil { // before the registration, so that a full DB disk leaves nothing in the cluster
		steps = slices.Insert(steps, 1, n.dbDevices().dbStep(r))
	}
	if r.Encrypt {
		steps = append(steps, Step{Kind: "osd-encrypt", What: "encrypt the disk", check: func(ctx context.Context) (State, error) {
			return n.encryption().checkEncrypted(ctx, r)
		},
			do: func(ctx context.Context) error { return n.encryption().encrypt(ctx, r) }})
	}
	return append(steps, Step{Kind: kindMkfs, What: "make the OSD's store", check: func(ctx context.Context) (State, error) {
		return n.checkMkfs(ctx, r)
	},
		do: func(ctx context.Context) error { return n.mkfs(ctx, r) }}), nil
}

func noop(context.Context) error { return nil }

// checkClaimed returns Done if an earlier run has started writing to the disk.
func (n creation) checkClaimed(ctx context.Context, r Request) (State, error) {
	d, err := n.Disks.Find(ctx, r.Disk)
	if err != nil {
		return Todo, err
	}
	if osd := disk.OSDLabel(d); osd != nil && osd.UUID == r.UUID && (osd.FSID == n.FSID || osd.FSID == "") { // mkfs writes the FSID later
		return Done, nil
	}
	if !d.Free() {
		return Todo, fault.New(fault.Precondition, "disk %s (%s) is not free, so nothing was written to it: %s", d.ID, d.Name, d.Why())
	}
	return Todo, nil
}

// claim locks the disk and checks it more thoroughly than a scan does. It releases the lock immediately, because cryptsetup and ceph-osd
// take their own locks.
func (n *Env) claim(ctx context.Context, id storage.DiskID) error {
	_, file, err := n.Disks.Claim(ctx, id)
	if err != nil {
		return err
	}
	return filelock.Close(file)
}

// checkRegistered checks whether the OSD map contains the request's UUID. If the UUID is missing and the request reuses an ID, it also
// checks that the ID belongs to a destroyed OSD.
func (n creation) checkRegistered(ctx context.Context, r Request) (State, error) {
	e, err := n.byUUID(ctx, r.UUID)
	if err == nil && r.Replace != nil && e.ID != *r.Replace {
		return Todo, fault.New(fault.Precondition, "OSD %s is already registered as %s, not as %s", r.UUID, name(e.ID), name(*r.Replace))
	}
	if err == nil {
		if _, err := os.Stat(n.Paths.Keyring(name(e.ID))); errors.Is(err, os.ErrNotExist) {
			return Begun, nil
		}
		return Done, nil
	}
	if !errors.Is(err, fault.NotFound) {
		return Todo, err
	}
	if r.Replace == nil {
		return Todo, nil
	}
	old, err := n.byID(ctx, *r.Replace)
	if err == nil && !old.Destroyed() {
		err = fault.New(fault.Precondition, "%s has not been destroyed, so its ID cannot be reused", name(*r.Replace))
	}
	return Todo, err
}

// secrets is the input of `osd new`. Like ceph-volume, it stores the key of an encrypted OSD at dm-crypt/osd/UUID/luks.
type secrets struct {
	Cephx   string `json:"cephx_secret"`
	Lockbox string `json:"cephx_lockbox_secret,omitempty"`
	DMCrypt string `json:"dmcrypt_key,omitempty"`
	// Class is set here, so that the OSD never gets data under the class that Ceph would choose.
	Class string `json:"crush_device_class,omitempty"`
}

// ensureEntry returns the request's entry in the OSD map, which it creates if necessary.
func (n creation) ensureEntry(ctx context.Context, r Request) (entry, error) {
	e, err := n.byUUID(ctx, r.UUID)
	if errors.Is(err, fault.NotFound) {
		if err = n.newOSD(ctx, r); err == nil {
			e, err = n.byUUID(ctx, r.UUID)
		}
	}
	return e, err
}

func (n creation) register(ctx context.Context, r Request) error {
	e, err := n.ensureEntry(ctx, r)
	if err == nil {
		err = n.recordHost(ctx, e.ID)
	}
	if err != nil {
		return err
	}
	return n.fetchKeyring(ctx, e.ID)
}

// newOSD creates the map entry, the cephx keys and the encryption key in one monitor command.
func (n creation) newOSD(ctx context.Context, r Request) error {
	monitors, err := n.Cluster.Mon(ctx, map[string]any{"prefix": "mon dump"}, nil)
	if err != nil {
		return fmt.Errorf("determine the key type for new keys: %w", err)
	}
	keyType, err := config.PreferredKey(monitors)
	if err != nil {
		return err
	}
	s := secrets{Class: r.Class}
	key, err := config.NewKey(rand.Reader, time.Now(), keyType)
	if err != nil {
		return err
	}
	s.Cephx = key.Reveal()
	if r.Encrypt {
		lockbox, err := config.NewKey(rand.Reader, time.Now(), keyType)
		if err != nil {
			return err
		}
		raw := make([]byte, 96)
		if _, err := rand.Read(raw); err != nil {
			return fmt.Errorf("read random bytes of a key: %w", err)
		}
		s.Lockbox, s.DMCrypt = lockbox.Reveal(), base64.StdEncoding.EncodeToString(raw)
	}
	input, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("encode the OSD's keys: %w", err)
	}
	return commands.OSDCreateWithKeys(ctx, n.Cluster, r.UUID, r.Replace, input)
}

// fetchKeyring writes the OSD's key to its keyring file.
func (n *Env) fetchKeyring(ctx context.Context, id int) error {
	key, err := commands.OSDKey(ctx, n.Cluster, id)
	if err != nil {
		return err
	}
	keyring := config.EncodeKeyring(config.Entity{Name: name(id), Key: key})
	return durable.WriteFile(n.Paths.Keyring(name(id)), keyring, 0o600)
}

// checkMkfs checks in the label whether mkfs has finished.
func (n creation) checkMkfs(ctx context.Context, r Request) (State, error) {
	d, err := n.Disks.Find(ctx, r.Disk)
	if err != nil {
		return Todo, err
	}
	label, _, err := n.encryption().labelAndDevice(ctx, d)
	switch {
	case errors.Is(err, fault.NotFound): // blank, or encrypted and blank inside
		return Todo, nil
	case err != nil:
		return Todo, err
	case label.UUID != r.UUID || label.FSID != "" && label.FSID != n.FSID:
		return Todo, fault.New(fault.Precondition, "disk %s contains %s of cluster %s: the disk was not changed",
			d.ID, osdName(label), label.FSID)
	case !label.Ready || r.DB != nil && !label.SeparateDB:
		return Begun, nil
	default:
		return Done, nil
	}
}

// mkfs creates the store. It overwrites the result of an interrupted mkfs, which never ran as an OSD.
func (n creation) mkfs(ctx context.Context, r Request) error {
	state, err := n.checkMkfs(ctx, r)
	if err != nil {
		return err
	}
	if state == Todo && !r.Encrypt {
		if err := n.claim(ctx, r.Disk); err != nil {
			return err
		}
	}
	d, err := n.Disks.Find(ctx, r.Disk)
	if err != nil {
		return err
	}
	e, err := n.byUUID(ctx, r.UUID)
	if err != nil {
		return err
	}
	_, device, err := n.encryption().labelAndDevice(ctx, d)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return err
	}
	if err := n.freshStore(e.ID, device); err != nil {
		return err
	}
	var db string
	if r.DB != nil {
		if db, err = n.dbDevices().attachNewDB(ctx, e.ID, r); err != nil {
			return err
		}
	}
	ref := config.OSDRef(e.ID)
	_, err = n.Run.Run(ctx, sizing.WithDefaults(n.Paths.OSDMkfsCommand(ref, r.UUID), n.Paths, ref))
	if err != nil || r.DB == nil {
		return err
	}
	return n.dbDevices().labelDB(ctx, device, db)
}

// freshStore creates an empty data directory with a link to the device. It is never called for an OSD that has a daemon.
func (n creation) freshStore(id int, device string) error {
	dir := n.store(id)
	if err := os.RemoveAll(dir); err != nil {
		return fmt.Errorf("clear %s: %w", dir, err)
	}
	if err := os.Mkdir(dir, 0o750); err != nil {
		return fmt.Errorf("create the BlueStore data of %s: %w", name(id), err)
	}
	return linkDevice(dir, device)
}

// linkDevice points the block link in the OSD's data directory at the device's current path.
func linkDevice(dir, device string) error { return setLink(dir+"/block", device) }

func setLink(link, device string) error {
	if now, err := os.Readlink(link); err == nil && now == device {
		return nil
	}
	temporary := link + ".new"
	_ = os.Remove(temporary)
	if err := errors.Join(os.Symlink(device, temporary), os.Rename(temporary, link)); err != nil {
		return fmt.Errorf("link %s: %w", link, err)
	}
	return nil
}

// markInStep returns the step that marks an OSD in. An OSD that reuses an old ID is initially marked out.
func (n creation) markInStep(uuid string) Step {
	return Step{Kind: "osd-in", What: "let the OSD take data", check: func(ctx context.Context) (State, error) {
		e, err := n.byUUID(ctx, uuid)
		if err != nil || e.In == 0 {
			return Todo, err
		}
		return Done, nil
	}, do: func(ctx context.Context) error {
		e, err := n.byUUID(ctx, uuid)
		if err != nil {
			return err
		}
		return commands.OSDIn(ctx, n.Cluster, e.ID)
	}}
}

// setClassStep sets the device class, which Ceph does not change once it is set.
func (n creation) setClassStep(r Request) Step {
	current := func(ctx context.Context) (crushItem, error) {
		e, err := n.byUUID(ctx, r.UUID)
		if err != nil {
			return crushItem{}, err
		}
		return n.crush(ctx, e.ID)
	}
	return Step{Kind: "osd-class", What: "set the device class " + r.Class, check: func(ctx context.Context) (State, error) {
		c, err := current(ctx)
		if err != nil || c.Class != r.Class {
			return Todo, err
		}
		return Done, nil
	}, do: func(ctx context.Context) error {
		c, err := current(ctx)
		if err != nil {
			return err
		}
		return commands.OSDSetClass(ctx, n.Cluster, c.ID, r.Class)
	}}
}
