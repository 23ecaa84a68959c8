package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// EnsureModules enables or disables the listed modules of the manager, and does not change other modules. It returns one message for each
// module that could not be changed. A manager must be active, because the monitors learn from it which modules exist.
func EnsureModules(ctx context.Context, c commands.Conn, enabled map[string]bool) (problems []string, err error) {
	now, err := commands.MgrModules(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("list the manager's modules: %w", err)
	}
	alwaysOn := slices.Concat(slices.Collect(maps.Values(now.AlwaysOn))...)
	for _, name := range slices.Sorted(maps.Keys(enabled)) {
		i := slices.IndexFunc(now.Available, func(m commands.Module) bool { return m.Name == name })
		switch {
		case enabled[name] && i < 0:
			problems = append(problems, fmt.Sprintf("the image has no module %s for the Ceph manager: `ceph mgr module ls` lists the available "+
				"modules", name))
		case enabled[name] && !now.Available[i].CanRun:
			problems = append(problems, fmt.Sprintf("the Ceph manager module %s cannot run in this image: %s", name, now.Available[i].Error))
		case !enabled[name] && i >= 0 && slices.Contains(alwaysOn, name):
			problems = append(problems, fmt.Sprintf("the Ceph manager module %s is always on, and cannot be disabled", name))
		case enabled[name] != slices.Contains(now.Enabled, name) && !slices.Contains(alwaysOn, name):
			if err := commands.SetMgrModule(ctx, c, name, enabled[name]); err != nil {
				problems = append(problems, fmt.Sprintf("module %s: %v", name, err))
			}
		}
	}
	return problems, nil
}
