//go:build linux

package cli

import (
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/internal/cluster"
)

// forceSkippedModule adds --force to `mgr module enable NAME` and to `config set WHO mgr/NAME/OPTION` if the module is installed in dir but
// may not be loaded by a single machine's manager. Without --force, Ceph would reject the module or its option as unknown.
func forceSkippedModule(args []string, dir string) []string {
	if name := moduleIn(args); name == "" || slices.Contains(args, "--force") || !cluster.IsSkippableModule(dir, name) {
		return args
	}
	return append(slices.Clone(args), "--force")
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
