package admin

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// skippedModulesOption lists the modules that a manager does not load. A manager reads it when it starts.
const skippedModulesOption = "mgr_disabled_modules"

// optionalModules are the manager's modules that no release from 16 to 20 needs. Modules that are not listed here are always loaded.
var optionalModules = []string{
	"alerts", "cephadm", "dashboard", "diskprediction_local", "influx", "insights", "k8sevents", "localpool", "mds_autoscaler", "mirroring",
	"nfs", "osd_perf_query", "osd_support", "prometheus", "restful", "rgw", "rook", "selftest", "smb", "snap_schedule", "stats", "telegraf",
	"test_orchestrator", "zabbix",
}

// ModulesDir is the directory of the manager's installed modules.
const ModulesDir = "/usr/share/ceph/mgr"

// IsSkippableModule reports whether a module is installed in dir, and is optional. SkipUnusedModules prevents the manager from loading an
// optional module that is not enabled.
func IsSkippableModule(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name, "module.py"))
	return err == nil && slices.Contains(optionalModules, name)
}

// SkippedModules returns the enabled modules that the running manager skipped when it started. A restart loads them.
func SkippedModules(modules commands.Modules, dir string) []string {
	return slices.DeleteFunc(slices.Clone(modules.Enabled), func(name string) bool {
		return !IsSkippableModule(dir, name) || slices.ContainsFunc(modules.Available, func(m commands.Module) bool { return m.Name == name })
	})
}

// SkipUnusedModules configures the manager with the given ID not to load the optional modules that are not enabled. By default it loads
// every installed module into a Python interpreter of its own, which takes half of its memory and most of its start time.
func SkipUnusedModules(ctx context.Context, c commands.Conn, id string) error {
	modules, err := commands.MgrModules(ctx, c)
	if err != nil {
		return fmt.Errorf("list the manager's modules: %w", err)
	}
	options, err := commands.ConfigDump(ctx, c)
	if err != nil {
		return fmt.Errorf("read the manager's options: %w", err)
	}
	used := slices.Concat(append(slices.Collect(maps.Values(modules.AlwaysOn)), modules.Enabled)...)
	isUsed := func(name string) bool { return slices.Contains(used, name) }
	who, skipped, before := "mgr."+id, strings.Join(slices.DeleteFunc(slices.Clone(optionalModules), isUsed), ","), ""
	for _, o := range options {
		if o.Section == who && o.Name == skippedModulesOption {
			before = o.Value
		}
	}
	if before == skipped {
		return nil
	}
	if err := commands.ConfigSet(ctx, c, who, skippedModulesOption, skipped); err != nil {
		return fmt.Errorf("set %s: %w", skippedModulesOption, err)
	}
	return nil
}
