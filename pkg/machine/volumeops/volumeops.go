// Package volumeops has the checks and steps of the operations on volumes that both the commands and the web page offer.
//
// Invariant: a check changes nothing, so a caller can run it before it asks for a confirmation.
//
// It must not import the CLI or the supervisor.
package volumeops

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// Timeout limits one call about a volume.
const Timeout = 2 * time.Minute

// Volumes works on the volumes of one cluster.
type Volumes struct {
	Client *csiclient.Client
	// Command is the start of the command lines in messages, such as "holdfast --data-dir /srv/c".
	Command string
	// Supervisor reaches the supervisor, for the volumes' shares. It may be nil.
	Supervisor *http.Client
}

// TypeOf returns the value of --type for a driver.
func TypeOf(driver storage.Driver) string {
	if driver == storage.CephFS {
		return "cephfs"
	}
	return "rbd"
}

// Arguments returns the arguments that select a volume or snapshot in a hint: its name, plus --type unless the name is unique across
// the drivers.
func Arguments(ctx context.Context, c *csiclient.Client, kind, name string, driver storage.Driver) []string {
	records, err := c.Admin().Lookup(ctx, volumeapi.Query{Kind: kind, Name: name, Adopted: true})
	if err != nil || slices.ContainsFunc(records, func(r volumeapi.Record) bool { return r.Driver != driver }) {
		return []string{name, "--type", TypeOf(driver)}
	}
	return []string{name}
}

// RequireUnshared refuses a volume that is published for a share.
func (o Volumes) RequireUnshared(volume string, nodes ...string) error {
	if !slices.Contains(nodes, share.Node) {
		return nil
	}
	return fault.New(fault.Busy, "volume %s is shared over the network: run `%s share remove %s` first",
		volume, o.Command, shell.Quote(volume))
}

// requireUnused refuses a volume that has mounts on this machine, or that any node has attached.
func (o Volumes) requireUnused(ctx context.Context, v csiclient.Volume, mounts []string) error {
	if len(mounts)+len(v.Nodes) == 0 {
		return nil
	}
	words := Arguments(ctx, o.Client, "volume", v.Name, v.Driver)
	if len(mounts) > 0 {
		return fault.New(fault.Busy, "volume %s is mounted at %s: run `%s volume umount %s` first",
			v.Name, strings.Join(mounts, ","), o.Command, shell.Join(words...))
	}
	if err := o.RequireUnshared(v.Name, v.Nodes...); err != nil {
		return err
	}
	if others, _ := o.Client.OtherNodes(ctx, v); len(others) > 0 { // without this node's ID, the general message applies
		names := csiclient.MachineNames(others...)
		return fault.New(fault.Busy, "volume %s is in use on %s: run `holdfast volume umount %s` there first. If %s is lost, run "+
			"`%s volume unpublish %s %s`",
			v.Name, strings.Join(names, ", "), shell.Join(words...), names[0], o.Command, shell.Join(words...), shell.Quote(names[0]))
	}
	return fault.New(fault.Busy, "volume %s is in use on %s: unmount it there first (on this machine: `%s volume umount %s`)",
		v.Name, strings.Join(v.Nodes, ","), o.Command, shell.Join(words...))
}

// CheckDeletion returns fault.Busy for a volume that is in use. It warns of a standby copy, and of missing data that may be recovered.
func (o Volumes) CheckDeletion(ctx context.Context, v csiclient.Volume) (warnings []string, _ error) {
	if v.Context[volumeid.StandbyCopy] != "" {
		warnings = append(warnings, "the volume is a standby copy: until its peer has sent it again, there is nothing to fail over to")
	}
	if err := o.requireUnused(ctx, v, v.Mounts); err != nil || !v.Abnormal {
		return warnings, err
	}
	found, err := o.Client.Admin().Orphans(ctx)
	i := slices.IndexFunc(found.Orphans, func(orphan volumeapi.Orphan) bool {
		return orphan.Recovery != "" && orphan.Name == v.Name && orphan.Driver == v.Driver && strings.Contains(orphan.ID, "/volume/")
	})
	if i >= 0 {
		warnings = append(warnings,
			found.Orphans[i].Why+". Its data may be recovered, but only until you delete the volume: "+found.Orphans[i].Recovery)
	} else if err = cmp.Or(err, volumeapi.Incomplete(found.Problems)); err != nil {
		warnings = append(warnings, "it is unknown whether the volume's data can be recovered: "+err.Error())
	}
	return warnings, nil
}

// GuardWarnings warns if writes to a mount point succeed while its volume is not mounted.
func GuardWarnings(target string) []string {
	if err := csiclient.Guard(target); err != nil {
		return []string{fmt.Sprintf("while the volume is not mounted, writes to %s go to the underlying disk: %v", target, err)}
	}
	return nil
}
