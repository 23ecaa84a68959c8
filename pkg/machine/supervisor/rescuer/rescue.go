// Package rescuer is `holdfast rescue`: it rebuilds a data directory from the OSDs on the machine's disks, while no supervisor runs.
package rescuer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// RescueOptions are the options of `holdfast rescue`.
type RescueOptions struct {
	DataDir string
	// Disks are the cluster's disks. They are required if the machine has several clusters, and for loop devices.
	Disks    []string
	KeyFile  string // a file written by `holdfast keys export`
	CephAddr string // default: the cluster's last address, if this machine has it
	PortBase int    // used only for an empty data directory
	Token    string
	DryRun   bool
}

// rescuer holds the state of one rescue run.
type rescuer struct {
	RescueOptions

	tools   installation.Tools
	ceph    config.Version
	old     *installation.State // the data directory's state; nil if the directory is empty
	fsid    string
	node    *rescue.Node // this node uses a temporary directory
	osds    []installation.FoundOSD
	given   installation.KeyFile // the keys from the user's key file
	stored  installation.KeyFile // the keys from the data directory
	cleanup []func()

	database string // the database that was collected from the OSDs
	osdMap   commands.OSDMap
	tree     []byte
	reason   string              // why the cluster needs a rescue; "" if it does not
	rebuild  bool                // the monitors are unusable
	state    *installation.State // the state after the rescue

	newestMonitorDir string // the directory of the monitor with the newest readable store
	// These monitors get a copy of the newest store, unless all monitors are rebuilt.
	damaged []config.Ref
}

// Rescue reports what can be recovered of a cluster from the OSDs on this machine. If the options contain the report's token and DryRun is
// false, it also restores the data directory. It can be killed at any point and repeated. It returns fault.Busy if the cluster is running.
func Rescue(
	ctx context.Context, o RescueOptions, tools installation.Tools, notify func(supervisorapi.Event),
) (supervisorapi.Rescue, error) {
	o.DataDir = datadir.Name(filepath.Clean(o.DataDir))
	r := &rescuer{RescueOptions: o, tools: tools}
	defer func() {
		for _, undo := range slices.Backward(r.cleanup) {
			undo()
		}
	}()
	if id, _ := config.ReadIdentity(o.DataDir); id.Client != "" {
		return supervisorapi.Rescue{}, fault.New(fault.Precondition, "%s belongs to client %s: run the rescue on the cluster's machine",
			o.DataDir, id.Client)
	} else if id.Member != "" {
		return supervisorapi.Rescue{}, fault.New(fault.Precondition, "%s belongs to a cluster of several machines, and its supervisor is not "+
			"running: run `%s` first. If no machine has a monitor left, see \"All monitors are lost\" in docs/guides/machines-recovery.md",
			o.DataDir, r.command("up"))
	}
	if err := r.checkMachine(ctx); err != nil {
		return supervisorapi.Rescue{}, err
	}
	if listen.IsListening(ctx, supervisorapi.Socket(o.DataDir)) {
		r.old, _ = installation.LoadState(o.DataDir)
		if r.restored() {
			return r.restoredReport(), nil
		}
		return supervisorapi.Rescue{}, fault.New(fault.Busy,
			"the cluster in %s is running, so nothing was changed. If it needs a rescue, run `%s` first",
			o.DataDir, r.command("down"))
	}
	err := installation.RunSteps(ctx, []installation.Step{{Name: "find OSDs", Check: installation.NeverDone, Do: r.find},
		{Name: "read OSDs", Check: installation.NeverDone, Do: r.read}}, notify)
	switch {
	// fault.Busy means that the cluster's daemons outlived the supervisor.
	case (err == nil && r.reason == "" || errors.Is(err, fault.Busy)) && r.restored():
		return r.restoredReport(), nil
	case err != nil:
		return supervisorapi.Rescue{}, err
	case r.reason == "" && r.droppedPassphrase() != "":
		return supervisorapi.Rescue{}, fault.New(fault.Precondition, "nothing was changed: %s", r.droppedPassphrase())
	case r.reason == "":
		return supervisorapi.Rescue{}, fault.New(fault.Precondition, "the cluster in %s does not need a rescue: `%s` starts it", o.DataDir,
			r.command("up"))
	}
	if r.state, err = r.newState(); err != nil {
		return supervisorapi.Rescue{}, err
	}
	if err := cmp.Or(r.checkMovable(), r.checkPassphrases()); err != nil {
		return supervisorapi.Rescue{}, err
	}
	report := r.report()
	switch {
	case o.DryRun:
		return report, nil
	case o.Token != report.Token:
		return report, fault.New(fault.Denied, "%q is not the token for the current disks and keys: run the command "+
			"again with --dry-run to get the current token", o.Token)
	}
	r.state.Rescue.Token = report.Token
	return report, installation.RunSteps(ctx, r.restoreSteps(), notify)
}

func (r *rescuer) command(words ...string) string { return datadir.Command(r.DataDir, words...) }

// restored reports whether an earlier run of this rescue has restored the data directory.
func (r *rescuer) restored() bool {
	if r.old == nil || r.KeyFile != "" && !r.given.IsRecorded(r.DataDir) {
		return false
	}
	last := r.old.Rescue
	return last.Stage == installation.RescueStarting || last.Stage == installation.RescueDone && last.Token == r.Token
}

func (r *rescuer) checkMachine(ctx context.Context) (err error) {
	if err := cmp.Or(installation.CheckRoot(), installation.CheckDir(r.DataDir), preflight.CheckPackages(false)); err != nil {
		return err
	}
	if r.KeyFile != "" {
		if r.given, err = installation.ReadKeyFile(r.KeyFile); err != nil {
			return fmt.Errorf("--keys: %w", err)
		}
	}
	r.ceph, err = installation.RunnableCeph(ctx, r.tools.Runner)
	return err
}

// lock claims the data directory. If lock had to create the directory and nothing is restored, the directory is removed again.
func (r *rescuer) lock(ctx context.Context) error {
	_, absent := os.Stat(r.DataDir)
	lock, err := installation.Claim(ctx, r.DataDir)
	if errors.Is(err, installation.ErrRunning) {
		return fault.New(fault.Busy, "another rescue or a supervisor is running in %s: wait for it to finish, then repeat the command", r.DataDir)
	}
	if err != nil {
		return err
	}
	r.cleanup = append(r.cleanup, func() {
		if _, err := installation.LoadState(r.DataDir); absent != nil && errors.Is(err, fault.NotFound) {
			paths := config.Paths{Dir: r.DataDir}
			_ = errors.Join(os.Remove(lock.Name()), os.Remove(paths.Run()), os.Remove(paths.Log()), os.Remove(r.DataDir))
		}
		lock.Close()
	})
	scratch, err := installation.NewScratch(r.DataDir)
	if err != nil {
		return err
	}
	r.cleanup = append(r.cleanup, func() { _ = os.RemoveAll(scratch) })
	r.node = &rescue.Node{Paths: config.Paths{Dir: scratch}, Runner: r.tools.Runner,
		Wishes: daemon.Wishes{Dir: filepath.Join(scratch, "wishes")}}
	if r.old, err = installation.LoadState(r.DataDir); errors.Is(err, fault.NotFound) {
		return nil
	}
	if err == nil && r.old.Wiping {
		return fault.New(fault.Precondition, "the cluster in %s is being removed: run `%s` to finish the removal", r.DataDir, r.command("down",
			"--wipe"))
	}
	return err
}

// find chooses the cluster and lists its OSDs.
func (r *rescuer) find(ctx context.Context) error {
	if err := r.lock(ctx); err != nil {
		return err
	}
	old := cmp.Or(r.old, &installation.State{})
	named, err := installation.Resolve(ctx, r.Disks, old.OSDs)
	if err != nil {
		return err
	}
	all, err := installation.FindDiskOSDs(ctx, r.DataDir, slices.Concat(old.Disks(), named))
	if err != nil {
		return err
	}
	if r.fsid, err = r.chooseCluster(all, named); err != nil {
		return err
	}
	// File-backed OSDs come last, because files restored from a backup are older than the disks.
	for _, o := range append(all, findFileOSDs(r.DataDir)...) {
		twin := slices.IndexFunc(r.osds, func(other installation.FoundOSD) bool { return other.UUID == o.UUID })
		switch {
		case o.FSID != r.fsid:
		case twin >= 0:
			return fault.New(fault.Precondition, "%s and %s contain the same OSD: disconnect the older copy", r.osds[twin].Path, o.Path)
		default:
			r.osds = append(r.osds, o)
		}
	}
	if len(r.osds) == 0 {
		return fault.New(fault.NotFound, "no disk of this machine has an OSD of the cluster %s in %s. %s", r.fsid, r.DataDir, missingOSDsHint)
	}
	if r.KeyFile != "" && r.given.FSID != r.fsid {
		return fault.New(fault.Invalid, "--keys: %s is for the cluster %s, but the disks belong to %s", r.KeyFile, r.given.FSID, r.fsid)
	}
	return checkStopped(ctx, r.fsid, r.osds)
}

const missingOSDsHint = "Connect the disks, and check them with `holdfast disks list`. " +
	"For OSDs on a storage stack, run `holdfast plan adopt` first. File-backed OSDs were stored in the data directory, so they were lost " +
	"with it"

func (r *rescuer) chooseCluster(all []installation.FoundOSD, named []string) (string, error) {
	candidates := all
	if len(named) > 0 {
		candidates = nil
	}
	for _, name := range named {
		i := slices.IndexFunc(all, func(o installation.FoundOSD) bool { return installation.LeadsTo(name, o.Path) })
		if i < 0 {
			return "", fault.New(fault.NotFound, "--disk %s is not connected or has no OSD: `holdfast disks list` shows the disks", name)
		}
		candidates = append(candidates, all[i])
	}
	clusters := map[string][]string{}
	for _, o := range candidates {
		clusters[o.FSID] = append(clusters[o.FSID], o.Name())
	}
	ids := slices.Sorted(maps.Keys(clusters))
	switch {
	case r.old != nil && len(named) == 0 && (len(ids) == 0 || clusters[r.old.FSID] != nil):
		return r.old.FSID, nil
	case r.old != nil && !slices.Equal(ids, []string{r.old.FSID}):
		if len(named) == 0 && r.isIncomplete() { // this cluster's own OSDs may be file-backed
			return r.old.FSID, nil
		}
		return "", fault.New(fault.Precondition, "%s contains the cluster %s, but the disks belong to a different cluster (%s): choose an empty "+
			"--data-dir",
			r.DataDir, r.old.FSID, strings.Join(ids, ", "))
	case len(ids) == 0:
		return "", fault.New(fault.NotFound, "no disk of this machine has an OSD. %s", missingOSDsHint)
	case len(ids) > 1:
		for i, id := range ids {
			ids[i] = id + " on " + strings.Join(clusters[id], ", ")
		}
		return "", fault.New(fault.Precondition, "the disks belong to several clusters: use --disk to select the disks of one cluster. %s",
			strings.Join(ids, "; "))
	}
	return ids[0], nil
}

func (r *rescuer) isIncomplete() bool { return len(r.old.MissingParts(r.DataDir)) > 0 }
