//go:build linux

package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/cluster"
)

// forceSkippedModule adds --force to `mgr module enable NAME` and to `config set WHO mgr/NAME/OPTION` if the module is installed in dir but
// a single machine's manager has skipped it. Without --force, Ceph would reject the module or its option as unknown.
func forceSkippedModule(args []string, dir string, loaded func() ([]cephadmin.Module, error)) ([]string, error) {
	name := moduleIn(args)
	if name == "" || slices.Contains(args, "--force") || !cluster.IsSkippableModule(dir, name) {
		return args, nil
	}
	modules, err := loaded()
	if err != nil {
		return nil, fmt.Errorf("list the manager's modules: %w", err)
	}
	if slices.ContainsFunc(modules, func(m cephadmin.Module) bool { return m.Name == name }) {
		return args, nil
	}
	return append(slices.Clone(args), "--force"), nil
}

// loadedModules returns the modules that the active manager has loaded.
func loadedModules(ctx context.Context, paths daemon.Paths) ([]cephadmin.Module, error) {
	dump := command.Cmd{Name: "ceph", Args: []string{"mgr", "dump", "--format", "json"}, Env: paths.AdminEnvironment()}
	result, err := command.System{}.Run(ctx, dump)
	if err != nil {
		return nil, err
	}
	var modules cephadmin.Modules
	err = json.Unmarshal(result.Stdout, &modules)
	return modules.Available, err
}

// moduleIn returns the manager module that a command enables or configures, or "".
func moduleIn(args []string) string {
	for i := 0; i+3 < len(args); i++ {
		if slices.Equal(args[i:i+3], []string{"mgr", "module", "enable"}) {
			return args[i+3]
		}
		if option := strings.Split(args[i+3], "/"); args[i] == "config" && args[i+1] == "set" && len(option) > 2 && option[0] == "mgr" {
			return option[1]
		}
	}
	return ""
}
