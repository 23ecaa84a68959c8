package clustercmd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
)

// forceSkippedModule adds --force to `mgr module enable NAME` and to `config set WHO mgr/NAME/OPTION` if the module is installed in dir but
// a manager may have skipped it. Without --force, Ceph would reject the module or its option as unknown.
func forceSkippedModule(args []string, dir string, loaded func() ([]commands.Module, error)) []string {
	name, enables := moduleIn(args)
	if name == "" || slices.Contains(args, "--force") || !admin.IsSkippableModule(dir, name) {
		return args
	}
	modules, err := loaded()
	if err != nil { // Ceph checks the user's command and reports the error
		return args
	}
	// Ceph enables a module only if the standbys have loaded it too, but it takes the options from the active manager. With --force, it
	// would also enable a module that cannot run.
	if i := slices.IndexFunc(modules, func(m commands.Module) bool { return m.Name == name }); i >= 0 && (!enables || !modules[i].CanRun) {
		return args
	}
	return append(slices.Clone(args), "--force")
}

const moduleQueryTimeout = 20 * time.Second

// loadedModules returns the modules that the active manager has loaded.
func loadedModules(ctx context.Context, paths config.Paths) ([]commands.Module, error) {
	ctx, cancel := context.WithTimeout(ctx, moduleQueryTimeout)
	defer cancel()
	dump := command.Cmd{Name: "ceph", Args: []string{"mgr", "dump", "--format", "json"}, Env: paths.AdminEnvironment()}
	result, err := command.System{}.Run(ctx, dump)
	if err != nil {
		return nil, err
	}
	var modules commands.Modules
	if err := json.Unmarshal(result.Stdout, &modules); err != nil {
		return nil, fmt.Errorf("parse the manager map: %w", err)
	}
	return modules.Available, nil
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
