//go:build linux

package cli

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/cluster"
)

// forceSkippedModule adds --force to `mgr module enable NAME` and to `config set WHO mgr/NAME/OPTION` if the module is installed in dir but
// a manager may have skipped it. Without --force, Ceph would reject the module or its option as unknown.
func forceSkippedModule(args []string, dir string, isSkipped func(name string) bool) []string {
	name, enables := moduleIn(args)
	if name == "" || slices.Contains(args, "--force") || !cluster.IsSkippableModule(dir, name) {
		return args
	}
	// Ceph enables a module only if the standbys have loaded it too, but it takes the options from the active manager.
	if !enables && !isSkipped(name) {
		return args
	}
	return append(slices.Clone(args), "--force")
}

const moduleQueryTimeout = 20 * time.Second

// isModuleSkipped reports whether the active manager has not loaded a module. If that is unknown, it returns false, so that Ceph checks
// the user's command and reports the error.
func isModuleSkipped(ctx context.Context, paths daemon.Paths, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, moduleQueryTimeout)
	defer cancel()
	dump := command.Cmd{Name: "ceph", Args: []string{"mgr", "dump", "--format", "json"}, Env: paths.AdminEnvironment()}
	result, err := command.System{}.Run(ctx, dump)
	var modules cephadmin.Modules
	return err == nil && json.Unmarshal(result.Stdout, &modules) == nil &&
		!slices.ContainsFunc(modules.Available, func(m cephadmin.Module) bool { return m.Name == name })
}

// moduleIn returns the manager module that a command enables or configures, or "".
func moduleIn(args []string) (name string, enables bool) {
	for i := 0; i+3 < len(args); i++ {
		if slices.Equal(args[i:i+3], []string{"mgr", "module", "enable"}) {
			return args[i+3], true
		}
		if option := strings.Split(args[i+3], "/"); args[i] == "config" && args[i+1] == "set" && len(option) > 2 && option[0] == "mgr" {
			return option[1], false
		}
	}
	return "", false
}
