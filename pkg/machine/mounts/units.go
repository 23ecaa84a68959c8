package mounts

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

var systemService = regexp.MustCompile(`(?m):/system\.slice/(?:[^/\n]+\.slice/)*([^/\n]+\.service)(?:/|$)`)

// UnorderedUnits lists the services of systemd that have files open on the volumes, and are not ordered after Holdfast's unit. They can
// start before the volumes are mounted, and lose them at shutdown.
func (h Host) UnorderedUnits(ctx context.Context, u Usage) []string {
	units := servicesUsing("/proc", u.Chosen)
	if len(units) == 0 {
		return nil
	}
	show := command.Cmd{Name: "systemctl", Args: []string{"show", "--property=Before", "--value", "holdfast.service"}}
	result, err := h.Runner.Run(ctx, show)
	ordered := strings.Fields(string(result.Stdout))
	if err != nil || len(ordered) == 0 { // the unit is not installed
		return nil
	}
	return slices.DeleteFunc(units, func(unit string) bool { return slices.Contains(ordered, unit) || strings.HasPrefix(unit, "holdfast") })
}

// servicesUsing reads only links, so a volume that hangs does not block it.
func servicesUsing(proc string, points []string) (units []string) {
	isOnVolume := func(link string) bool {
		path, _ := os.Readlink(link) // the process may have exited
		return slices.ContainsFunc(points, func(point string) bool { return strings.HasPrefix(path+"/", point+"/") })
	}
	groups, _ := filepath.Glob(filepath.Join(proc, "[0-9]*", "cgroup"))
	for _, file := range groups {
		group, _ := os.ReadFile(file)
		match := systemService.FindSubmatch(group)
		if match == nil || slices.Contains(units, string(match[1])) {
			continue
		}
		dir := filepath.Dir(file)
		entries, _ := os.ReadDir(filepath.Join(dir, "fd"))
		if isOnVolume(filepath.Join(dir, "cwd")) ||
			slices.ContainsFunc(entries, func(e os.DirEntry) bool { return isOnVolume(filepath.Join(dir, "fd", e.Name())) }) {
			units = append(units, string(match[1]))
		}
	}
	slices.Sort(units)
	return units
}
