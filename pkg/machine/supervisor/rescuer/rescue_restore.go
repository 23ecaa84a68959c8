package rescuer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// restoreSteps returns the steps that change the data directory. Each step can be repeated, and the stage in cluster.json tells a later run
// which files it may replace.
func (r *rescuer) restoreSteps() []installation.Step {
	return []installation.Step{
		{Name: "set aside", Check: installation.NeverDone, Do: r.setAside},
		{Name: "restore keys", Check: installation.NeverDone, Do: r.restoreKeys},
		{Name: "restore OSDs", Check: installation.NeverDone, Do: r.restoreOSDs},
		{Name: "rebuild monitors", Check: func(context.Context) (bool, error) { return !r.rebuild, nil }, Do: r.rebuildMonitors},
		{Name: "copy monitors", Check: r.nothingToCopy, Do: r.copyMonitors},
		{Name: "record rescue", Check: installation.NeverDone, Do: func(context.Context) error { return r.enter(installation.RescueStarting) }},
	}
}

func (r *rescuer) enter(stage string) error {
	r.state.Rescue.Stage = stage
	return r.state.Save(r.DataDir)
}

func (r *rescuer) config() config.Config {
	config := r.state.Config(r.DataDir)
	config.Ceph = r.ceph
	return config
}

// setAside backs up files before the rescue: it copies the files that will be changed, and moves those that will be replaced.
func (r *rescuer) setAside(context.Context) error {
	if r.old == nil || r.old.Rescue.Stage == installation.RescueRestoring && r.old.Rescue.KeepsMonitors != r.rebuild {
		return r.enter(installation.RescueRestoring)
	}
	aside := filepath.Join(r.DataDir, r.state.Rescue.SetAside)
	// The copy gets its final name only after cluster.json records that name. Otherwise a run that follows an interruption would choose the
	// next number.
	partial := aside + ".partial"
	if !r.old.Rescue.Interrupted() {
		if err := errors.Join(os.MkdirAll(partial, 0o700), r.copySettings(partial)); err != nil {
			return fmt.Errorf("copy the settings and keys to %s: %w", aside, err)
		}
	}
	if err := r.enter(installation.RescueMoving); err != nil {
		return err
	}
	if err := os.Rename(partial, aside); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("copy the settings and keys to %s: %w", aside, err)
	}
	if err := durable.SyncDir(r.DataDir); err != nil {
		return err
	}
	paths, err := r.outdatedPaths()
	if err != nil {
		return err
	}
	for _, path := range paths {
		to := filepath.Join(aside, strings.TrimPrefix(path, r.DataDir))
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o700), os.Rename(path, to))
		if err = cmp.Or(err, durable.SyncDir(filepath.Dir(to)), durable.SyncDir(filepath.Dir(path))); err != nil {
			return fmt.Errorf("move %s to the backup directory: %w", path, err)
		}
	}
	return r.enter(installation.RescueRestoring)
}

func (r *rescuer) copySettings(aside string) error {
	keys := config.Paths{Dir: r.DataDir}.Keys()
	files := []string{config.StateFile(r.DataDir)}
	entries, _ := os.ReadDir(keys) // the key directory may be missing
	for _, entry := range entries {
		if entry.Type().IsRegular() {
			files = append(files, filepath.Join(keys, entry.Name()))
		}
	}
	for _, file := range files {
		to := filepath.Join(aside, strings.TrimPrefix(file, r.DataDir))
		data, err := os.ReadFile(file)
		if err = cmp.Or(err, os.MkdirAll(filepath.Dir(to), 0o700)); err != nil {
			return err
		}
		if err := durable.WriteFile(to, data, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// outdatedPaths returns the directories of OSDs that the cluster has removed, the monitors' stores, and the plans. Plans are included
// because a plan that was running when the data directory was backed up must not continue. Plans of stacks are excluded, because they are
// needed to start the stacks.
func (r *rescuer) outdatedPaths() (paths []string, err error) {
	for _, store := range installation.StorePaths(r.DataDir) {
		text, err := os.ReadFile(filepath.Join(filepath.Dir(store), "fsid")) // this file holds the OSD's UUID
		uuid := strings.TrimSpace(string(text))
		if err == nil && uuid != "" && !slices.ContainsFunc(r.members(), func(m commands.OSD) bool { return m.UUID == uuid }) {
			paths = append(paths, filepath.Dir(store))
		}
	}
	for _, m := range r.replacedMonitors() {
		paths = append(paths, r.config().Paths.Data(m))
	}
	if !r.rebuild {
		return paths, nil
	}
	for _, c := range r.old.Coordinators {
		paths = append(paths, filepath.Join(supervisorapi.CoordinatorDir(r.DataDir), c.Name, "log"))
	}
	plans, err := journal.List(filepath.Join(r.DataDir, installation.PlansDir))
	for _, e := range plans {
		if !installation.MayBeStackPlan(e) {
			paths = append(paths, e.Path)
		}
	}
	return paths, err
}

// restoreOSDs creates the OSDs' directories. The agent starts only OSDs that have one.
func (r *rescuer) restoreOSDs(ctx context.Context) error {
	paths := r.config().Paths
	for _, m := range r.members() {
		o, ok := r.readable(m)
		if !ok {
			continue
		}
		ref, store := config.OSDRef(m.ID), o.Store()
		own := slices.ContainsFunc(r.state.OwnOSDs(), func(s installation.OSDState) bool { return s.UUID == m.UUID })
		if own && !o.IsFile() {
			store.Device = o.Stable
		}
		if !o.IsFile() {
			if err := r.node.Prime(ctx, store, paths.Data(ref)); err != nil {
				return err
			}
		}
		if own {
			if err := daemon.Mark(paths, ref); err != nil {
				return err
			}
		}
	}
	return nil
}

// rebuildMonitors builds one store from the OSDs' database, and gives every monitor a copy.
func (r *rescuer) rebuildMonitors(ctx context.Context) error {
	config := r.config()
	paths, first := config.Paths, config.Monitors[0].Ref
	keyring, err := os.ReadFile(paths.BootKeyring())
	if err != nil {
		return fmt.Errorf("read the cluster's keys: %w", err)
	}
	if err := daemon.Rebuild(ctx, r.tools.Runner, daemon.Database{
		Name: r.state.Rescue.Token, Dir: r.database, Scratch: filepath.Join(r.node.Paths.Dir, "store"), Keyring: keyring,
		FSID: r.fsid, Ceph: r.ceph, Paths: paths, Monitor: first,
	}); err != nil {
		return err
	}
	if err := durable.WriteIfChanged(paths.Conf(), []byte(config.CephConf()), 0o644); err != nil {
		return err
	}
	for _, cmd := range []command.Cmd{
		config.MonMapCommand(),
		daemon.InjectMapCommand(paths.Conf(), first, paths.MonMap()),
	} {
		if _, err := r.tools.Runner.Run(ctx, cmd); err != nil {
			return fmt.Errorf("set the monitors' addresses: %w", err)
		}
	}
	for _, m := range config.Monitors[1:] {
		if err := r.copyStore(paths.Data(first), m.Ref); err != nil {
			return err
		}
	}
	for _, m := range config.Monitors {
		if err := cmp.Or(syncFilesystem(paths.Data(m.Ref)), daemon.Mark(paths, m.Ref)); err != nil {
			return err
		}
	}
	return nil
}

func (r *rescuer) nothingToCopy(context.Context) (bool, error) {
	return r.rebuild || len(r.damaged) == 0, nil
}

// copyMonitors replaces the damaged monitors' stores by copies of the newest one.
func (r *rescuer) copyMonitors(context.Context) error {
	for _, m := range r.damaged {
		if err := r.copyStore(r.newestMonitorDir, m); err != nil {
			return err
		}
	}
	return nil
}

// copyStore gives a monitor a copy of a store. The copy is put in place atomically, because a partial copy could already contain the marker
// of a finished store.
func (r *rescuer) copyStore(from string, to config.Ref) error {
	copied, data := filepath.Join(r.node.Paths.Dir, to.Name()), r.config().Paths.Data(to)
	err := cmp.Or(os.Mkdir(copied, 0o700), os.CopyFS(copied, os.DirFS(from)), syncFilesystem(copied))
	if err == nil {
		err = cmp.Or(os.RemoveAll(data), os.Rename(copied, data), durable.SyncDir(r.DataDir))
	}
	if err != nil {
		return fmt.Errorf("create the monitor store of %s: %w", to.Name(), err)
	}
	return nil
}

// syncFilesystem flushes the file system to disk, so that the files written by Ceph's tools and by os.CopyFS are durable.
func syncFilesystem(dir string) error {
	file, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("sync %s: %w", dir, err)
	}
	return errors.Join(unix.Syncfs(int(file.Fd())), file.Close())
}
