package installation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore"
	"github.com/holdfast-storage/holdfast/pkg/machine/clientfile"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/keyrotation"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/shares"
	"github.com/holdfast-storage/holdfast/pkg/machine/webpage"
)

// WriteConf writes ceph.conf.
func (in *Installation) WriteConf() error {
	if err := os.MkdirAll(in.Paths.Crash(), 0o750); err != nil {
		return fmt.Errorf("make directory: %w", err)
	}
	now := in.ClusterConfig() // new pools get as many replicas as the current disks allow
	now.OSDs = max(1, now.OSDs, len(in.OwnOSDs())+len(in.AgentOSDs()))
	if in.EnabledGateway() != nil {
		now.Gateway = gateway.Ref()
	}
	return durable.WriteIfChanged(in.Paths.Conf(), []byte(now.CephConf()), 0o644)
}

// IsCreated reports whether a daemon's store exists.
func (in *Installation) IsCreated(r config.Ref) bool { return daemon.Made(in.Paths, r) }

// IsUp reports whether the OSD map has an OSD as up.
func IsUp(osd OSDEntry) bool { return osd.Up == 1 }

// Certificates returns the store of the page's and the gateway's certificates.
func (in *Installation) Certificates() certstore.Store { return certstore.Store{DataDir: in.Dir} }

// IsClient reports whether this machine only mounts the volumes of a cluster.
func (in *Installation) IsClient() bool { return in.State.Client != "" }

// LacksV1 reports whether an OSD listens only for Ceph's newer protocol.
func LacksV1(osd OSDEntry) bool { return !strings.Contains(osd.Addresses.String(), "v1:") }

// ConnectAction returns the next step for a client that cannot connect to its cluster.
func ConnectAction(file clientfile.File, err error) string {
	again := "run `holdfast client export " + shell.Quote(string(file.Name)) + " --overwrite` on the cluster's machine, " +
		"and import the new file"
	keyType, _ := config.TypeOfKey(file.ProvisionerKey.Reveal()) // Parse has checked the key
	switch {
	case keyType != config.AES && (errors.Is(err, fault.Denied) || errors.Is(err, fault.Invalid)):
		return "if this machine's Ceph is older than 20.2.4, export the client with --key-type aes; otherwise its keys are gone: " + again
	case errors.Is(err, fault.Denied):
		return "the client was revoked, or the cluster's keys were replaced, or it was rescued or recreated: " + again
	case file.IsLocal():
		return "the cluster's address is a loopback address, which other machines cannot reach: change it with `holdfast up --ceph-addr IP` " +
			"on the cluster's machine, then " + again
	}
	var addresses []string
	for _, a := range file.Addresses() {
		addresses = append(addresses, a.String())
	}
	return "check that the cluster is up, and that this machine can reach " + strings.Join(addresses, ", ") +
		". If the cluster has a new address, " + again
}

// DeadDisk describes the disk of an OSD that cannot work.
type DeadDisk struct {
	OSD   int
	Label DiskLabel
	Why   string // completes the sentence "the disk ..."
	// Running is true if the OSD still works, because it has its deleted file open.
	Running bool
	Stray   bool    // the OSD's process still has the lost file open
	Plan    plan.ID // the agent's proposal to replace or remove the OSD, or ""
}

// SharesCommand returns the command line of the share servers.
func (in *Installation) SharesCommand() command.Cmd {
	return shares.Command(in.Tools.Executable, in.Dir)
}

// AddressForClients prefers the network of the default route, because Ceph may use loopback or a network of its own.
func (in *Installation) AddressForClients() string {
	address, _, _ := NetworkAddress(false)
	if address == "" && IsLoopback(in.State.Address) {
		return in.State.NodeName
	}
	return cmp.Or(address, in.State.Address)
}

// OwnOSDs and daemons read the state under the lock, because an OSD may be handed over at any time.
func (in *Installation) OwnOSDs() []OSDState {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.State.OwnOSDs()
}

// Daemons lists this machine's Ceph daemons in the order in which they start.
func (in *Installation) Daemons() []config.Ref {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.IsMember() {
		return in.State.Daemons()
	}
	list := members.DaemonsOf(in.Roster(), in.Self())
	for _, o := range in.State.OwnOSDs() {
		list = append(list, config.OSDRef(o.ID))
	}
	return list
}

// StorePassphrases writes the previous passphrase first, so that a crash never leaves the machine without the one that it had.
func (in *Installation) StorePassphrases(keys KeyFile) error {
	if len(keys.Passphrase) == 0 {
		return fault.New(fault.Invalid, "the other machine sent no passphrase for encrypted volumes")
	}
	if err := os.MkdirAll(filepath.Dir(KMSPath(in.Dir)), 0o755); err != nil {
		return fmt.Errorf("make directory: %w", err)
	}
	err := WriteSecrets([]SecretFile{
		{passphrase.OldPath(in.Dir), keys.OldPassphrase}, {passphrase.Path(in.Dir), keys.Passphrase}, {KMSPath(in.Dir), keys.KMS},
	})
	if err != nil || len(keys.OldPassphrase) > 0 {
		return err
	}
	if err := os.Remove(passphrase.OldPath(in.Dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the previous passphrase: %w", err)
	}
	return nil
}

// UnverifiedPath returns the path of a file that exists from the moment the keys were restored or recreated until all encrypted volumes
// are known to open with them. Only then are the volumes tested, because a test is slow and locks the volume's record.
func UnverifiedPath(dir string) string {
	return filepath.Join(config.Paths{Dir: dir}.Keys(), "unverified")
}

// MarkKeysUnverified records that the passphrases have not been tested against the volumes.
func MarkKeysUnverified(dir string) error { return durable.WriteFile(UnverifiedPath(dir), nil, 0o600) }

// MonitorsKey returns the key that all monitors share.
func (in *Installation) MonitorsKey() (storage.Secret, error) {
	data, err := os.ReadFile(in.Paths.BootKeyring())
	if err != nil {
		return storage.Secret{}, fmt.Errorf("read the monitors' key: %w", err)
	}
	return config.ParseKeyring(data, config.Monitors)
}

// History returns the recorded history of this machine's cluster.
func (in *Installation) History() members.History {
	return members.History{Paths: in.Paths, Runner: in.Tools.Runner}
}

// RecordRemoval records that the cluster has removed this machine. followRoster then stops it.
func (in *Installation) RecordRemoval() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.State.Removed {
		return nil
	}
	in.State.Removed = true
	return in.State.Save(in.Dir)
}

// WasRemoved reports whether the others have removed this machine.
func (in *Installation) WasRemoved() bool {
	return in.Load().Removed
}

// LastRescue names the rescue that made this machine's monitor the only one, or is "".
func (in *Installation) LastRescue() string {
	for _, m := range in.Roster().MonitorsOn(in.Self()) {
		if m.Restored != "" {
			return m.Restored
		}
	}
	return ""
}

// MissingForQuorum returns the silent machines if no quorum is possible without them.
func (in *Installation) MissingForQuorum(ctx context.Context) (missing []string) {
	r, silent, available := in.Roster(), in.Member.SilentMachines(ctx), len(in.Roster().MonitorsOn(in.Self()))
	for _, m := range in.Member.Others() {
		if n := len(r.MonitorsOn(m)); !slices.Contains(silent, m.Name) {
			available += n
		} else if n > 0 {
			missing = append(missing, m.Name)
		}
	}
	if available > len(r.Ceph.Endpoints())/2 {
		return nil
	}
	return missing
}

// MetricsOf returns a child's metrics socket in the form that the child's flag expects.
func (in *Installation) MetricsOf(name string) string { return "unix://" + in.MetricsSocket(name) }

// MetricsAddress returns the saved address of the metrics.
func (in *Installation) MetricsAddress() string {
	return in.Load().Listen
}

// StoreMetricsAddress saves the address of the metrics.
func (in *Installation) StoreMetricsAddress(address string) error {
	return in.Update(func(state *State) error { state.Listen = address; return nil })
}

// AgentOSDs returns the OSDs that the agent starts. These OSDs have a directory on this machine, but cluster.json does not assign them to
// the supervisor.
func (in *Installation) AgentOSDs() []config.Ref {
	entries, err := os.ReadDir(in.Dir)
	if err != nil {
		return nil // an unreadable directory counts as having no OSDs
	}
	var list []config.Ref
	own := in.OwnOSDs()
	for _, entry := range entries {
		text, isOSD := strings.CutPrefix(entry.Name(), string(config.OSD)+".")
		id, err := strconv.Atoi(text)
		isOwn := slices.ContainsFunc(own, func(o OSDState) bool { return o.ID == id })
		if isOSD && err == nil && entry.IsDir() && !isOwn {
			list = append(list, config.OSDRef(id))
		}
	}
	return list
}

// ChangedOptionHint is for a daemon that keeps exiting. Ceph stores many values that a daemon rejects only at its next start.
func ChangedOptionHint(dir string) string {
	return fmt.Sprintf("If you have changed an option of Ceph, `%s` shows it", datadir.Command(dir, "ceph", "config", "log"))
}

// PageConfig describes this machine for package webpage.
func (in *Installation) PageConfig() webpage.Config {
	return webpage.Config{
		Dir: in.Dir, CADir: in.CoordinatorDir(CADir), FSID: in.State.FSID, NodeName: in.State.NodeName, HasCSI: in.State.CSI,
		NoAgent:    in.State.NoAgent,
		Executable: in.Tools.Executable, Log: in.Tools.Log,
	}
}

// HasOSD reports whether an OSD belongs to this data directory.
func (in *Installation) HasOSD(id int) bool {
	_, err := os.Lstat(in.Paths.Data(config.OSDRef(id)))
	return err == nil || slices.ContainsFunc(in.OwnOSDs(), func(o OSDState) bool { return o.ID == id })
}

// CheckRoot returns an error unless the user is root. OSDs on disks, mounts and loop devices all need root.
func CheckRoot() error {
	if os.Geteuid() != 0 {
		return fault.New(fault.Denied, "this command requires root: run it with sudo")
	}
	return nil
}

// AsidePrefix starts the names of the directories that a rescue moves outdated files to.
const AsidePrefix = "before-rescue-"

// SecretFiles returns the files that a key rotation replaces.
func (in *Installation) SecretFiles() keyrotation.Files {
	f := keyrotation.Files{Dir: in.Dir, CA: in.CoordinatorDir(CADir), CoordinatorKey: in.CoordinatorKey()}
	if in.IsMember() {
		f.Member, f.ListedKey = in.CoordinatorDir(MemberDir), in.Self().NextKey
	}
	return f
}

// HasBackups reports whether this machine takes snapshots and backups.
func (in *Installation) HasBackups() bool { return in.State.CSI && !in.IsClient() }

// HasMachine reports whether a machine belongs to the cluster.
func (in *Installation) HasMachine(name string) bool {
	if !in.IsMember() {
		return name == in.State.NodeName
	}
	m := in.Roster().Machine(name)
	return m != nil && m.Stage != roster.Removed
}

// MayBeStackPlan reports whether a journal may belong to a storage stack.
func MayBeStackPlan(e journal.Entry) bool {
	return e.Err != nil || strings.HasPrefix(e.Plan.Subject, "stack ")
}

// CheckStartable refuses to start a cluster that lacks an essential part. Recreating the part would hide the loss.
func (in *Installation) CheckStartable() error {
	if in.State.Wiping {
		return fault.New(fault.Precondition, "the cluster in %s is being removed: run `holdfast down --wipe` to finish the removal", in.Dir)
	}
	if !in.State.Formed || in.IsClient() || in.IsMember() { // the other machines make up for what a member lacks
		return nil
	}
	rescue := datadir.Command(in.Dir, "rescue")
	if in.State.Rescue.Interrupted() {
		return fault.New(fault.Precondition, "the rescue of the cluster in %s was interrupted: repeat `%s`, with the same flags", in.Dir, rescue)
	}
	if missing := in.State.MissingParts(in.Dir); len(missing) > 0 {
		return fault.New(fault.Precondition, "parts of the cluster are missing: %s; nothing was changed. If they were moved or their file "+
			"system is not mounted, put them back and run `holdfast up` again. If they are lost, run `%s`", strings.Join(missing, ", "), rescue)
	}
	return nil
}
