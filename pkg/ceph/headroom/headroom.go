// Package headroom lets clients of a full cluster write for a while so that they can free space, since a file system must write even to
// delete a file. It raises Ceph's full ratio, and later restores it.
//
// Invariant: the old ratio is in the monitors' key-value store for as long as the ratio is raised. If a process is killed at any point, any
// caller with the admin key can restore the ratio.
//
// The package must not import a Ceph client. A Cluster is backed by either a connection or the `ceph` program.
package headroom

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// Cluster runs commands with the admin key.
type Cluster interface {
	// Ask returns the response in JSON.
	Ask(ctx context.Context, c Command) ([]byte, error)
}

// Command describes one Ceph command.
type Command struct {
	Prefix string // for example "osd set-full-ratio"
	Args   []Arg
	Mgr    bool // send the command to the manager instead of the monitors
}

// Arg is one argument of a Command. The `ceph` program takes the values in the order in which they are listed.
type Arg struct {
	Name  string
	Value any
}

const (
	// Limit is the highest full ratio that Raise sets. At 97 % (osd_failsafe_full_ratio), an OSD drops every write regardless of the full
	// ratio, including writes that would free space. An OSD without any free space cannot even start. Limit is half a percent lower, to
	// leave room for the writes that arrive before the monitors notice that an OSD is full.
	Limit = 0.965
	// ratioMargin is how far the ratio is set above the usage of the fullest OSD.
	ratioMargin = 0.01
	// minIncrease is the smallest useful increase.
	minIncrease = 0.002
)

// key names the config-key entry that stores the old ratio.
const key = "holdfast/full-ratio"

// savedRatio is the value that is stored in the config-key entry.
type savedRatio struct {
	Ratio float64 `json:"ratio"` // the ratio to restore
	// Until is the deadline for restoring the ratio. If the record still exists after that time, the process that raised
	// the ratio must have been killed.
	Until time.Time `json:"until"`
}

// ErrRoom reports that no OSD is full.
var ErrRoom = fault.New(fault.Precondition, "no OSD is full")

// Fullness describes how full a cluster is.
type Fullness struct {
	Ratio   float64 // Ceph's full ratio
	Full    bool    // writes are blocked
	Fullest float64 // the used fraction of the fullest OSD
	OSD     string  // the name of the fullest OSD
}

// Look returns how full the cluster is.
func Look(ctx context.Context, c Cluster) (Fullness, error) {
	dump, err := commands.OSDDump(ctx, queries{c})
	if err != nil {
		return Fullness{}, err
	}
	usage, err := commands.OSDDF(ctx, queries{c})
	if err != nil {
		return Fullness{}, err
	}
	f := Fullness{Ratio: round(dump.FullRatio)}
	for _, o := range dump.OSDs {
		f.Full = f.Full || slices.Contains(o.State, "full")
	}
	// A pool stays flagged as full a moment longer than its OSDs. A pool that has reached its quota has the same flag.
	for _, p := range dump.Pools {
		flags := strings.Split(p.Flags, ",")
		f.Full = f.Full || slices.Contains(flags, "full") && !slices.Contains(flags, "full_quota")
	}
	for _, n := range usage {
		if used := n.Utilization / 100; used > f.Fullest {
			f.Fullest, f.OSD = used, n.Name
		}
	}
	return f, nil
}

// queries adapts a Cluster for package commands. It supports only commands without arguments.
type queries struct{ Cluster }

func (q queries) Mon(ctx context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	return q.Ask(ctx, Command{Prefix: fmt.Sprint(cmd["prefix"])})
}

func (q queries) Mgr(ctx context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	return q.Ask(ctx, Command{Prefix: fmt.Sprint(cmd["prefix"]), Mgr: true})
}

// round removes the rounding error of a 32-bit float.
func round(ratio float64) float64 { return math.Round(ratio*1e6) / 1e6 }

// Raise lets clients write until Restore is called, which must happen before the given deadline. It returns the new ratio. It returns
// ErrRoom if no OSD is full, and fault.Exhausted if the ratio cannot be raised safely.
func Raise(ctx context.Context, c Cluster, until time.Time) (float64, error) {
	if _, err := Restore(ctx, c); err != nil {
		return 0, err
	}
	now, err := Look(ctx, c)
	if err != nil {
		return 0, err
	}
	if !now.Full {
		return 0, ErrRoom
	}
	ratio := round(min(max(now.Ratio, now.Fullest)+ratioMargin, Limit))
	if ratio < max(now.Ratio, now.Fullest)+minIncrease {
		return 0, fault.New(fault.Exhausted,
			"%s is %.1f %% full, and its full ratio is %.1f %%: Holdfast does not raise the ratio above %.1f %%, because an OSD that is 97 "+
				"%% full drops all writes. Add a disk (`holdfast osd prepare DISK`), wait until Ceph has moved data to it, then delete unneeded data",
			now.OSD,
			100*now.Fullest, 100*now.Ratio, 100*Limit)
	}
	note, err := json.Marshal(savedRatio{now.Ratio, until.UTC()})
	if err != nil {
		return 0, fmt.Errorf("encode the full ratio: %w", err)
	}
	if _, err := c.Ask(ctx, Command{Prefix: "config-key set", Args: []Arg{{"key", key}, {"val", string(note)}}}); err != nil {
		return 0, fmt.Errorf("save the current full ratio: %w", err)
	}
	return ratio, set(ctx, c, ratio)
}

// writablePollInterval is Writable's polling interval.
const writablePollInterval = time.Second

// Writable waits until the OSDs have the new ratio and writes are no longer blocked.
func Writable(ctx context.Context, c Cluster) error {
	return wait.Until(ctx, writablePollInterval, func() (bool, error) {
		now, err := Look(ctx, c)
		return err == nil && !now.Full, err
	})
}

// Restore restores the saved ratio and deletes its record. It returns 0 if there is no record.
func Restore(ctx context.Context, c Cluster) (float64, error) { return restore(ctx, c, nil) }

// RestoreLate is like Restore, but acts only if the record's deadline has passed.
func RestoreLate(ctx context.Context, c Cluster, now time.Time) (float64, error) {
	return restore(ctx, c, &now)
}

// IsRaised reports whether a ratio is saved, which Restore will set.
func IsRaised(ctx context.Context, c Cluster) (bool, error) {
	_, raised, err := readSaved(ctx, c)
	return raised, err
}

func readSaved(ctx context.Context, c Cluster) (text string, raised bool, err error) {
	kept := map[string]string{}
	err = queryJSON(ctx, c, Command{Prefix: "config-key dump", Args: []Arg{{"key", key}}}, &kept)
	text, raised = kept[key]
	return text, raised, err
}

func restore(ctx context.Context, c Cluster, now *time.Time) (float64, error) {
	text, raised, err := readSaved(ctx, c)
	if err != nil || !raised {
		return 0, err
	}
	var m savedRatio
	if err := json.Unmarshal([]byte(text), &m); err != nil || m.Ratio <= 0 || m.Ratio > 1 {
		return 0, fault.New(fault.Precondition,
			"the old full ratio is unreadable (%q): set it with `ceph osd set-full-ratio 0.95`, then run `ceph config-key rm %s`",
			text, shell.Quote(key))
	}
	if now != nil && now.Before(m.Until) {
		return 0, nil
	}
	if err := set(ctx, c, m.Ratio); err != nil {
		return 0, err
	}
	if _, err := c.Ask(ctx, Command{Prefix: "config-key rm", Args: []Arg{{"key", key}}}); err != nil {
		return 0, fmt.Errorf("delete the saved full ratio: %w", err)
	}
	return m.Ratio, nil
}

func set(ctx context.Context, c Cluster, ratio float64) error {
	if _, err := c.Ask(ctx, Command{Prefix: "osd set-full-ratio", Args: []Arg{{"ratio", ratio}}}); err != nil {
		return fmt.Errorf("set the full ratio to %v: %w", ratio, err)
	}
	return nil
}

func queryJSON(ctx context.Context, c Cluster, command Command, into any) error {
	response, err := c.Ask(ctx, command)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(response, into); err != nil {
		return fmt.Errorf("read the response to %q: %w", command.Prefix, err)
	}
	return nil
}
