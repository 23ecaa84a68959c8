package daemon

import (
	"context"
	"fmt"
	"maps"
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// The lines of `monmaptool --print`: "epoch 3", and "0: [v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0] mon.a" for each monitor.
var (
	epochLine  = regexp.MustCompile(`(?m)^epoch (\d{1,9})$`)
	memberLine = regexp.MustCompile(`(?m)^\d+: (.*) mon\.(\S+)$`)
)

type monitorMap struct {
	epoch     int
	ids       []string
	addresses map[string]string // by ID, without nonces
}

func readMonitorMap(ctx context.Context, runner command.Runner, file string) (monitorMap, error) {
	m := monitorMap{addresses: map[string]string{}}
	printed, err := runner.Run(ctx, command.Cmd{Name: "monmaptool", Args: []string{"--print", file}})
	if err != nil {
		return m, fmt.Errorf("read a monitor map: %w", err)
	}
	if found := epochLine.FindSubmatch(printed.Stdout); found != nil {
		m.epoch, _ = strconv.Atoi(string(found[1])) // the pattern admits only small numbers
	}
	for _, found := range memberLine.FindAllStringSubmatch(string(printed.Stdout), -1) {
		m.ids, m.addresses[found[2]] = append(m.ids, found[2]), strings.ReplaceAll(found[1], "/0", "")
	}
	return m, nil
}

func mapFile(c config.Config, r config.Ref) string { return c.Paths.MonMap() + "-" + r.ID }

// mapCommand returns the command by which a stopped monitor writes or reads its mapFile.
func mapCommand(c config.Config, r config.Ref, action string) command.Cmd {
	return offlineMonitor(c.Paths.Conf(), r, action, mapFile(c, r))
}

// InjectMapCommand returns the command that stores the monitor map of a file in a stopped monitor's store.
func InjectMapCommand(conf string, r config.Ref, file string) command.Cmd {
	return offlineMonitor(conf, r, "--inject-monmap", file)
}

// offlineStoreOptions is the default of mon_rocksdb_options, without compactions. After it has injected or extracted a map, ceph-mon exits
// without closing its store (src/ceph_mon.cc), and crashes if a compaction is still running.
const offlineStoreOptions = "write_buffer_size=33554432,compression=kNoCompression,level_compaction_dynamic_level_bytes=true," +
	"disable_auto_compactions=true"

func offlineMonitor(conf string, r config.Ref, action, file string) command.Cmd {
	return command.Cmd{
		Name: r.Program(), Args: []string{"--conf", conf, "--id", r.ID, "--mon-rocksdb-options", offlineStoreOptions, action, file},
	}
}

// extractMonitorMap returns the map in a stopped monitor's store, and leaves a copy in its mapFile.
func extractMonitorMap(ctx context.Context, runner command.Runner, c config.Config, r config.Ref) (monitorMap, error) {
	if _, err := runner.Run(ctx, mapCommand(c, r, "--extract-monmap")); err != nil {
		return monitorMap{}, fmt.Errorf("extract the monitor map of %s: %w", r.Name(), err)
	}
	return readMonitorMap(ctx, runner, mapFile(c, r))
}

// CheckMonitorStores returns an error if SetMonitors could not read the store of a monitor. It skips monitors that have not been
// created yet. All monitors must be stopped.
func CheckMonitorStores(ctx context.Context, runner command.Runner, c config.Config) error {
	for _, m := range c.Monitors {
		if !Made(c.Paths, m.Ref) {
			continue
		}
		if _, err := extractMonitorMap(ctx, runner, c, m.Ref); err != nil {
			return err
		}
		_ = os.Remove(mapFile(c, m.Ref))
	}
	return nil
}

// SetMonitors rewrites the stored map of each monitor of the configuration, so that it lists exactly these monitors at their addresses. All
// of them must be stopped and on this machine. An interrupted call can be repeated.
//
// All maps get the same epoch. A monitor of Ceph 16 crashes in ConnectionTracker::notify_rank_removed if a peer sends it a newer map that
// was edited in this way.
func SetMonitors(ctx context.Context, runner command.Runner, c config.Config) (changed bool, err error) {
	var add []string
	wanted := map[string]string{}
	for _, m := range c.Monitors {
		wanted[m.Ref.ID], add = c.Addresses(m), append(add, "--addv", m.Ref.ID, c.Addresses(m))
	}
	stored, epoch := make([]monitorMap, len(c.Monitors)), 0
	for i, m := range c.Monitors {
		if stored[i], err = extractMonitorMap(ctx, runner, c, m.Ref); err != nil {
			return false, err
		}
		epoch = max(epoch, stored[i].epoch)
		if !maps.Equal(stored[i].addresses, wanted) {
			epoch = max(epoch, stored[i].epoch+1)
		}
	}
	for i, m := range c.Monitors {
		file := mapFile(c, m.Ref)
		remove := []string{file}
		for _, id := range stored[i].ids {
			remove = append(remove, "--rm", id)
		}
		edits := []command.Cmd{{Name: "monmaptool", Args: remove}, {Name: "monmaptool", Args: append([]string{file}, add...)}}
		for range epoch - stored[i].epoch { // each injection raises the epoch by one
			edits, changed = append(edits, mapCommand(c, m.Ref, "--inject-monmap")), true
		}
		for _, cmd := range edits {
			if _, err := runner.Run(ctx, cmd); err != nil {
				return false, fmt.Errorf("rewrite the monitor map of %s: %w", m.Ref.Name(), err)
			}
		}
		_ = os.Remove(file)
	}
	return changed, nil
}
