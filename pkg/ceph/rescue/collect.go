package rescue

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// The monitors' database is rebuilt from the OSDs. Each node in turn fetches the database from the previous node and adds the maps of its
// own OSDs. See "Recovery using OSDs" in Ceph's guide to troubleshooting monitors.

// Collection is the request for a node to add its OSDs.
type Collection struct {
	// Name identifies the collection. A node that has already handled a request with this name returns the same result again.
	Name string `json:"name"`
	// From is the HOST:PORT of the previous node, which has the partly collected database; "" for the first node.
	From string `json:"from,omitempty"`
	// KeepRelease is Client.KeepRelease.
	KeepRelease bool `json:"keep_release,omitempty"`
}

// Collected is a node's response to a Collection.
type Collected struct {
	Name string   `json:"name"`
	OSDs []int    `json:"osds,omitempty"`
	Left []string `json:"left,omitempty"` // the disks that cannot be read, and why
}

// Rebuild is the request for a node to create a monitor's store from the database.
type Rebuild struct {
	Name string `json:"name"` // the name of the collection that finished on this node
	// From names a monitor whose store is used instead of the collected database. The new store is a copy of that store with different
	// keys.
	From    string `json:"from,omitempty"`
	Monitor string `json:"monitor"`
	Keyring []byte `json:"keyring"` // the cluster's keys, which are imported
}

const (
	collectedDir  = "rescue" // relative to the cluster's directory on the node
	collectedMark = "collected.json"
	databaseDir   = "database"
)

func (n *Node) scratch(name ...string) string {
	return filepath.Join(append([]string{n.Paths.Dir, collectedDir}, name...)...)
}

func (n *Node) clearScratch() error {
	if err := errors.Join(os.RemoveAll(n.scratch()), os.MkdirAll(n.scratch(databaseDir), 0o700),
		os.MkdirAll(n.Paths.Keys(), 0o750)); err != nil {
		return fmt.Errorf("create the directory of the monitors' database: %w", err)
	}
	return nil
}

// collect adds this node's OSDs. It may be repeated, and starts over after an interruption.
func (n *Node) collect(ctx context.Context, c Collection) (done Collected, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if data, err := os.ReadFile(n.scratch(collectedMark)); err == nil && json.Unmarshal(data, &done) == nil && done.Name == c.Name {
		return done, nil
	}
	done = Collected{Name: c.Name}
	if err := n.clearScratch(); err != nil {
		return done, err
	}
	if c.From != "" {
		if err := Dial(c.From, n.Certs).database(ctx, n.scratch(databaseDir)); err != nil {
			return done, fmt.Errorf("fetch the monitors' database from %s: %w", c.From, err)
		}
	}
	list, err := n.OSDs(ctx)
	if err != nil {
		return done, err
	}
	for _, o := range list {
		id, err := n.add(ctx, o, c.KeepRelease)
		if err != nil && (ctx.Err() != nil || errors.Is(err, errRelease)) {
			return done, err
		}
		if err != nil {
			done.Left = append(done.Left, fmt.Sprintf("disk %s: %v", o.Disk, err))
			continue
		}
		done.OSDs = append(done.OSDs, id)
	}
	data, err := json.Marshal(done)
	if err != nil {
		return done, fmt.Errorf("encode the collected data: %w", err)
	}
	return done, durable.WriteFile(n.scratch(collectedMark), data, 0o600)
}

// prime creates an OSD's directory from its disk's label, and returns its ID.
func (n *Node) prime(ctx context.Context, o OSD, dir string) (id int, err error) {
	if o.Device == "" {
		return 0, fault.New(fault.Precondition, "the OSD is encrypted, and its key is lost")
	}
	if _, err := n.Runner.Run(ctx, command.Cmd{
		Name: "ceph-bluestore-tool", Args: []string{"prime-osd-dir", "--dev", o.Device, "--path", dir, "--no-mon-config"},
	}); err != nil {
		return 0, fault.New(fault.Invalid, "the disk's BlueStore label has no OSD ID")
	}
	text, err := os.ReadFile(filepath.Join(dir, "whoami"))
	if err == nil {
		id, err = strconv.Atoi(strings.TrimSpace(string(text)))
	}
	if err != nil {
		return 0, fault.New(fault.Invalid, "the disk's BlueStore label has no OSD ID: %w", err)
	}
	return id, nil
}

// readyFile is a file in the directory of each OSD that has run on this node. Agents only start OSDs that have this file.
const readyFile = "ready"

// markOSDReady records that an OSD belongs on this node. The original record in the OSD's directory may have been lost together with the
// node's system disk.
func (n *Node) markOSDReady(id int) error {
	dir := n.Paths.Data(config.OSDRef(id))
	if _, err := os.Stat(filepath.Join(dir, readyFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return fmt.Errorf("create the directory of osd.%d: %w", id, err)
	}
	return durable.WriteFile(filepath.Join(dir, readyFile), []byte(readyFile+"\n"), 0o600)
}

// markAllOSDsReady records that all OSDs on this node's disks run here.
func (n *Node) markAllOSDsReady(ctx context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	list, err := n.OSDs(ctx)
	if err != nil {
		return err
	}
	for _, o := range list {
		dir, err := os.MkdirTemp("", "osd-")
		if err != nil {
			return fmt.Errorf("create a directory for an OSD: %w", err)
		}
		id, unread := n.prime(ctx, o, dir)
		if err := os.RemoveAll(dir); err != nil {
			return fmt.Errorf("remove the directory of an OSD: %w", err)
		}
		if unread != nil { // the user adopts this OSD with the command that the agent suggests
			continue
		}
		if err := n.markOSDReady(id); err != nil {
			return err
		}
	}
	return nil
}

// add adds an OSD's maps to the database. It has to stop the OSD first. The agent restarts the OSD once the monitors are running again.
func (n *Node) add(ctx context.Context, o OSD, keepRelease bool) (id int, err error) {
	dir, err := os.MkdirTemp("", "osd-")
	if err != nil {
		return 0, fmt.Errorf("create a directory for an OSD: %w", err)
	}
	defer os.RemoveAll(dir)
	if id, err = n.prime(ctx, o, dir); err != nil {
		return id, err
	}
	if err := n.markOSDReady(id); err != nil {
		return id, err
	}
	release, err := n.Wishes.Hold(ctx, id)
	if err != nil {
		return id, err
	}
	defer release()
	if err := n.checkOSDRelease(ctx, o, id, keepRelease); err != nil {
		return id, err
	}
	keyring, err := n.keyOf(ctx, id)
	if err != nil {
		return id, err
	}
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "keyring"), keyring, 0o600), linkDevices(dir, o)); err != nil {
		return id, fmt.Errorf("create the directory of osd.%d: %w", id, err)
	}
	return id, n.copyMaps(ctx, id, dir)
}

// copyMaps copies the maps of the stopped OSD in dir to the database.
//
// For the first OSD, the tool records that the database starts at epoch 1, whichever maps the OSD has. Later runs raise that number only to
// their OSD's oldest map, and add no older maps (update_osdmap in src/tools/rebuild_mondb.cc). A monitor aborts when it needs a map that
// it lacks. So the first OSD is read twice, and leaves nothing behind if that fails.
func (n *Node) copyMaps(ctx context.Context, id int, dir string) error {
	database := n.scratch(databaseDir)
	files, err := os.ReadDir(database)
	if err != nil {
		return fmt.Errorf("read the monitors' database: %w", err)
	}
	tool := command.Cmd{
		Name: "ceph-objectstore-tool",
		Args: []string{"--data-path", dir, "--no-mon-config", "--op", "update-mon-db", "--mon-store-path", database},
	}
	isFirst := len(files) == 0
	if _, err = n.Runner.Run(ctx, tool); err == nil && isFirst {
		_, err = n.Runner.Run(ctx, tool)
	}
	if err == nil {
		return nil
	}
	err = fault.New(fault.Invalid, "cannot read the cluster maps from osd.%d: ceph-objectstore-tool exited with status %d",
		id, command.ExitCode(err))
	if isFirst {
		err = errors.Join(err, n.clearScratch())
	}
	return err
}

// keyOf returns an OSD's keyring, which the monitors will import. If the node has lost the OSD's key, keyOf creates a new key.
func (n *Node) keyOf(ctx context.Context, id int) ([]byte, error) {
	r := config.OSDRef(id)
	data, err := os.ReadFile(n.Paths.Keyring(r.Name()))
	if err == nil {
		if _, err := config.ParseKeyring(data, r.Name()); err == nil {
			return data, nil
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the key of %s: %w", r.Name(), err)
	}
	version, err := config.Installed(ctx, n.Runner)
	if err != nil {
		return nil, err
	}
	entity := config.Entity{Name: r.Name(), Caps: config.CapsOf(r)}
	if entity.Key, err = config.NewKey(rand.Reader, time.Now(), entity.KeyType(version)); err != nil {
		return nil, err
	}
	data = config.EncodeKeyring(config.Entity{Name: entity.Name, Key: entity.Key})
	return data, durable.WriteFile(n.Paths.Keyring(r.Name()), data, 0o600)
}

// rebuild creates a monitor's store from the database, in the monitor's directory.
func (n *Node) rebuild(ctx context.Context, b Rebuild) (daemon.Store, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := config.Ref{Kind: config.Mon, ID: b.Monitor}
	if daemon.Made(n.Paths, r) {
		return daemon.Examine(ctx, n.Runner, n.Paths, r)
	}
	database := n.scratch(databaseDir)
	if b.From != "" {
		database = n.Paths.Data(config.Ref{Kind: config.Mon, ID: b.From})
	} else if _, err := os.Stat(n.scratch(collectedMark)); err != nil {
		return daemon.Store{}, fault.New(fault.Precondition, "the node has no monitor database: %w", err)
	}
	version, err := config.Installed(ctx, n.Runner)
	if err != nil {
		return daemon.Store{}, err
	}
	if err := daemon.Rebuild(ctx, n.Runner, daemon.Database{
		Dir: database, Scratch: n.scratch("store"), Keyring: b.Keyring, Name: b.Name, Paths: n.Paths, Monitor: r, FSID: n.FSID, Ceph: version,
	}); err != nil {
		return daemon.Store{}, err
	}
	if err := chownToMonitors(n.Paths.Data(r)); err != nil {
		return daemon.Store{}, err
	}
	if err := daemon.Mark(n.Paths, r); err != nil {
		return daemon.Store{}, err
	}
	return daemon.Examine(ctx, n.Runner, n.Paths, r)
}

// chownToMonitors gives a store to the user that runs the monitors.
func chownToMonitors(store string) error {
	who, err := user.Lookup("ceph")
	if err != nil {
		return fmt.Errorf("look up the system user ceph: %w", err)
	}
	uid, uidErr := strconv.Atoi(who.Uid)
	gid, gidErr := strconv.Atoi(who.Gid)
	if err := errors.Join(uidErr, gidErr); err != nil {
		return fmt.Errorf("look up the system user ceph: %w", err)
	}
	return daemon.Give(store, uid, gid)
}

// removeDatabase removes the collected database, which contains keys.
func (n *Node) removeDatabase() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return os.RemoveAll(n.scratch())
}
