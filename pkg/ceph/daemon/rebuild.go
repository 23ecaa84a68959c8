package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Database is a monitor database collected from the OSDs, and the monitor whose store is built from it.
type Database struct {
	Name    string // identifies this collected database; see Store.Rebuilt
	Dir     string // the output of `ceph-objectstore-tool --op update-mon-db`, or the store of a stopped monitor; it is not modified
	Scratch string // a working directory on the file system of Paths
	Keyring []byte // the entities other than OSDs, with their capabilities
	FSID    string
	Ceph    config.Version
	Paths   config.Paths
	Monitor config.Ref
}

// rebuiltMark is the file in a store that names the collected database from which the store was built.
const rebuiltMark = "holdfast-rebuilt"

// placeholderAddress is the monitor's address in a rebuilt store. The monitor gets its real address when it starts
// (Container.removeOtherMonitors).
const placeholderAddress = "127.0.0.1"

// Rebuild builds a monitor's store from a database. The caller completes it by calling Mark.
func Rebuild(ctx context.Context, runner command.Runner, d Database) error {
	defer os.RemoveAll(d.Scratch) // the scratch directory contains keys
	work := config.Paths{Dir: d.Scratch}
	store, keyring, conf := filepath.Join(d.Scratch, "store"), work.BootKeyring(), work.Conf()
	if err := errors.Join(os.RemoveAll(d.Scratch), os.MkdirAll(work.Keys(), 0o700), os.CopyFS(store, os.DirFS(d.Dir))); err != nil {
		return fmt.Errorf("copy the monitors' database: %w", err)
	}
	for _, of := range []string{mkfsDoneFile, restoredMark} { // these marker files belong to another monitor
		if err := os.RemoveAll(filepath.Join(store, of)); err != nil {
			return fmt.Errorf("create a temporary store: %w", err)
		}
	}
	key, err := config.ParseKeyring(d.Keyring, config.Monitors)
	if err != nil {
		return err
	}
	own := config.EncodeKeyring(config.Entity{Name: config.Monitors, Key: key, Caps: config.Caps{"mon": "allow *"}})
	config := config.Config{
		Ceph: d.Ceph, FSID: d.FSID, Paths: work, Monitors: []config.Monitor{
			{Ref: d.Monitor, Address: placeholderAddress, V2: config.MonPortV2, V1: config.MonPortV1},
		},
	}
	text := fmt.Sprintf("[global]\nfsid = %s\nmon host = %s\nmon data = %s\n", d.FSID, config.Addresses(config.Monitors[0]), store)
	for path, data := range map[string][]byte{
		keyring: d.Keyring, filepath.Join(store, "keyring"): own, conf: []byte(text), filepath.Join(store, rebuiltMark): []byte(d.Name),
	} {
		if err := durable.WriteFile(path, data, 0o600); err != nil {
			return err
		}
	}
	if _, err := os.Stat(filepath.Join(d.Dir, mkfsDoneFile)); err != nil { // a store copied from a monitor already has valid counters
		if err := (OfflineStore{Runner: runner, Dir: store, Scratch: d.Scratch}).raiseCounters(ctx, time.Now()); err != nil {
			return err
		}
	}
	// The tool prints the keys, so its output must never be shown.
	if _, err := runner.Run(ctx, command.Cmd{
		Name: "ceph-monstore-tool", Args: []string{store, "rebuild", "--conf=" + conf, "--", "--keyring", keyring, "--mon-ids", d.Monitor.ID},
	}); err != nil {
		return fault.New(fault.Invalid, "rebuild the monitors' store: ceph-monstore-tool exited with status %d", command.ExitCode(err))
	}
	for _, cmd := range []command.Cmd{config.MonMapCommand(), InjectMapCommand(conf, d.Monitor, work.MonMap())} {
		if _, err := runner.Run(ctx, cmd); err != nil {
			return fmt.Errorf("write the monitor map of %s: %w", d.Monitor.Name(), err)
		}
	}
	target := d.Paths.Data(d.Monitor)
	if err := cmp.Or(os.Chmod(store, 0o700), os.RemoveAll(target), os.Rename(store, target)); err != nil {
		return fmt.Errorf("move the monitor store of %s into place: %w", d.Monitor.Name(), err)
	}
	return durable.SyncDir(d.Paths.Dir)
}
