package admin

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/request/parameter"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Options are values of Ceph's options, by section or daemon and then by name.
type Options = map[string]map[string]string

// optionsKey records the options that EnsureOptions has set.
const optionsKey = "holdfast/ceph-config"

// EnsureOptions sets the user's options, and restores the default of each option that an earlier call set and that is no longer listed.
// An option that Ceph refuses does not affect the others. It is returned with the reason, and the next call tries it again.
func EnsureOptions(ctx context.Context, c commands.Conn, desired Options) (refused []string, err error) {
	desired = maps.Clone(desired)
	maps.DeleteFunc(desired, func(_ string, options map[string]string) bool { return len(options) == 0 })
	previous := Options{}
	if err := loadJSON(ctx, c, optionsKey, &previous); err != nil {
		return nil, err
	}
	if maps.EqualFunc(previous, desired, maps.Equal) {
		return nil, nil
	}
	// Record the options with placeholder values first. If Ceph refuses one, the next attempt then knows which options may have been set,
	// and does not assume that any value was applied.
	touched := Options{}
	for _, options := range []Options{previous, desired} {
		for who, name := range sortedOptions(options) {
			if touched[who] == nil {
				touched[who] = map[string]string{}
			}
			touched[who][name] = "(being set)"
		}
	}
	if err := storeJSON(ctx, c, optionsKey, touched); err != nil {
		return nil, err
	}
	for who, name := range sortedOptions(touched) {
		value, stays := desired[who][name]
		switch {
		case !stays:
			if err = commands.ConfigRemove(ctx, c, who, name); err == nil || errors.Is(err, fault.Invalid) { // it may never have been set
				delete(touched[who], name)
				continue
			}
		case previous[who][name] != value:
			err = commands.ConfigSet(ctx, c, who, name, value)
		default:
			err = nil
		}
		switch {
		case err == nil:
			touched[who][name] = value
		case errors.Is(err, fault.Invalid):
			refused = append(refused, fmt.Sprintf("Ceph refuses the option %s in section %s: %v", name, who, err))
		default:
			return refused, fmt.Errorf("change the option %s of %s: %w", name, who, err)
		}
	}
	maps.DeleteFunc(touched, func(_ string, options map[string]string) bool { return len(options) == 0 })
	return refused, storeJSON(ctx, c, optionsKey, touched)
}

// sortedOptions yields the section and the name of each option.
func sortedOptions(options Options) iter.Seq2[string, string] {
	return func(yield func(who, name string) bool) {
		for _, who := range slices.Sorted(maps.Keys(options)) {
			for _, name := range slices.Sorted(maps.Keys(options[who])) {
				if !yield(who, name) {
					return
				}
			}
		}
	}
}

// EnsureSnapshotReserve raises CephFS's limit of snapshots by the reserve for backups and mirrors, unless an administrator has set a limit.
// Users then keep Ceph's default, and a volume that has reached it can be backed up again.
func EnsureSnapshotReserve(ctx context.Context, c commands.Conn) error {
	current, err := commands.ConfigDump(ctx, c)
	if err != nil || slices.ContainsFunc(current, func(o commands.Option) bool { return o.Name == ceph.MaxSnapshotsOption }) {
		return err
	}
	return commands.ConfigSet(ctx, c, "mds", ceph.MaxSnapshotsOption, strconv.Itoa(ceph.DefaultMaxSnapshots+parameter.ReservedSnapshots))
}

// EnsureDefaults sets global options, in their order, except those that have a value in any section, and those that need one of these. A
// later value for a narrower section takes precedence, too.
func EnsureDefaults(ctx context.Context, c commands.Conn, defaults []config.Setting) error {
	current, err := commands.ConfigDump(ctx, c)
	isUsers := map[string]bool{}
	for _, s := range defaults {
		values := slices.DeleteFunc(slices.Clone(current), func(o commands.Option) bool { return o.Name != s.Name })
		isUsers[s.Name] = isUsers[s.Needs] || slices.ContainsFunc(values, func(o commands.Option) bool {
			return o.Section != "global" || strings.TrimSuffix(o.Value, ".000000") != s.Value
		})
		if err == nil && len(values) == 0 && !isUsers[s.Name] {
			err = commands.ConfigSet(ctx, c, "global", s.Name, s.Value)
		}
	}
	if err != nil {
		return fmt.Errorf("set Holdfast's defaults for Ceph's options: %w", err)
	}
	return nil
}
