package rescuer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/machine/settingscopy"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// PendingKeysPath returns the path of the file that holds the keys of encrypted OSDs until the monitors are running and store them.
func PendingKeysPath(dir string) string {
	return filepath.Join(config.Paths{Dir: dir}.Keys(), "rescued-osds")
}

// exportedKMSPath returns the path where the export's kms.json is saved if it differs from the data directory's kms.json.
func exportedKMSPath(dir string) string { return installation.KMSPath(dir) + ".exported" }

// readOSDKey looks for the key of an encrypted OSD in the data directory. It searches only once for each OSD and caches the result.
func (r *rescuer) readOSDKey(ctx context.Context, uuid string) {
	if _, done := r.stored.OSDs[uuid]; done || r.old == nil {
		return
	}
	dirs := installation.MonitorDirs(r.old.Config(r.DataDir))
	if r.old.Rescue.Interrupted() && r.old.Rescue.SetAside != "" { // the interrupted run may have moved the monitors' stores
		dirs = append(dirs, installation.MonitorDirs(r.old.Config(filepath.Join(r.DataDir, r.old.Rescue.SetAside)))...)
	}
	var key []byte
	for _, dir := range dirs {
		if store, epoch := installation.NewestStore(ctx, r.tools.Runner, []string{dir}, r.node.Paths.Dir); epoch > 0 {
			if key, _ = store.ConfigKey(ctx, osd.EncryptionKeyName(uuid)); len(key) > 0 { // the OSD may be newer than the monitor's store
				break
			}
		}
	}
	pending, _ := installation.ReadKeyFile(PendingKeysPath(r.DataDir)) // only an interrupted run leaves this file
	r.stored.OSDs[uuid] = cmp.Or(string(bytes.TrimSpace(key)), pending.OSDs[uuid])
}

// readOSDKeys reads the keys of the OSDs whose disks are not connected, because rebuilding the monitors would otherwise lose those keys.
func (r *rescuer) readOSDKeys(ctx context.Context) {
	for _, m := range r.members() {
		if _, found := r.readable(m); !found {
			r.readOSDKey(ctx, m.UUID)
		}
	}
}

// providesKeys reports whether the user's key file can unlock something that the keys in the data directory cannot.
func (r *rescuer) providesKeys() bool {
	kept, _ := os.ReadFile(exportedKMSPath(r.DataDir)) // most clusters do not have this file
	return r.providesPassphrase() ||
		r.given.SettingsKey != "" && r.given.SettingsKey != r.stored.SettingsKey && !r.given.IsRecorded(r.DataDir) ||
		len(r.given.KMS) > 0 && !bytes.Equal(r.given.KMS, r.stored.KMS) && !bytes.Equal(r.given.KMS, kept) ||
		slices.ContainsFunc(r.members(), func(m commands.OSD) bool { return r.given.OSDs[m.UUID] != "" && r.stored.OSDs[m.UUID] == "" })
}

func (r *rescuer) providesPassphrase() bool {
	pass := r.given.Passphrase
	return len(pass) > 0 && !bytes.Equal(pass, r.stored.Passphrase) && !bytes.Equal(pass, r.stored.OldPassphrase)
}

// checkPassphrases returns an error if the rescue would discard a passphrase that an up-to-date data directory stores. The directory can
// store only two passphrases, and volumes may need either of them.
func (r *rescuer) checkPassphrases() error {
	if r.rebuild || !r.providesPassphrase() || len(r.stored.OldPassphrase) == 0 {
		return nil
	}
	return fault.New(fault.Precondition, "the cluster already stores two passphrases (current and previous), and the key export %s contains "+
		"a third; nothing was changed. If your encrypted volumes can be opened, the export is outdated: omit --keys. Otherwise move %s to a "+
		"safe place, and repeat the command",
		r.KeyFile, passphrase.OldPath(r.DataDir))
}

// droppedPassphrase explains what to do if the export has a passphrase that the rescue does not store. Otherwise it returns "".
func (r *rescuer) droppedPassphrase() string {
	current, old := MergePassphrases(r.given, r.stored, !r.rebuild)
	if pass := r.given.OldPassphrase; len(pass) == 0 || bytes.Equal(pass, current) || bytes.Equal(pass, old) {
		return ""
	}
	return fmt.Sprintf("the previous passphrase in %s is not imported, because a cluster stores only two. If volumes do not open without it, "+
		"move %s and %s to a safe place, and repeat the command; volumes that you encrypted after the export then need those files",
		r.KeyFile, passphrase.Path(r.DataDir), passphrase.OldPath(r.DataDir))
}

// restoreKeys writes the keys of encrypted data, and creates the cephx keys that are missing.
func (r *rescuer) restoreKeys(context.Context) error {
	paths := r.config().Paths
	if err := errors.Join(os.MkdirAll(paths.Keys(), 0o700), os.MkdirAll(filepath.Dir(installation.KMSPath(r.DataDir)), 0o755)); err != nil {
		return fmt.Errorf("create the directories for keys: %w", err)
	}
	pending := keyexport.New(r.fsid)
	maps.DeleteFunc(r.stored.OSDs, func(_, key string) bool { return key == "" })
	maps.Copy(pending.OSDs, r.given.OSDs)
	maps.Copy(pending.OSDs, r.stored.OSDs)
	maps.DeleteFunc(pending.OSDs, func(uuid, _ string) bool {
		return !slices.ContainsFunc(r.members(), func(m commands.OSD) bool { return m.UUID == uuid })
	})
	if err := installation.MarkKeysUnverified(r.DataDir); err != nil {
		return err
	}
	current, old := MergePassphrases(r.given, r.stored, !r.rebuild)
	kms := installation.KMSPath(r.DataDir)
	if len(r.stored.KMS) > 0 && !bytes.Equal(r.stored.KMS, r.given.KMS) {
		kms = exportedKMSPath(r.DataDir)
	}
	if err := installation.WriteSecrets([]installation.SecretFile{
		{Path: PendingKeysPath(r.DataDir), Data: pending.Encode()},
		{Path: passphrase.OldPath(r.DataDir), Data: old}, // write this file first: it may hold the current passphrase
		{Path: passphrase.Path(r.DataDir), Data: current},
		{Path: kms, Data: r.given.KMS},
		{Path: settingscopy.RescuedKeyPath(r.DataDir), Data: []byte(r.given.SettingsKey)},
	}); err != nil {
		return err
	}
	if r.KeyFile != "" {
		if err := r.given.RecordExport(r.DataDir); err != nil {
			return err
		}
	}
	if !r.rebuild {
		return nil
	}
	// Every OSD of the map gets a key, so that a disk which is connected later can join.
	daemons := r.state.Daemons()
	for _, m := range r.members() {
		if !slices.Contains(daemons, config.OSDRef(m.ID)) {
			daemons = append(daemons, config.OSDRef(m.ID))
		}
	}
	return installation.WriteKeys(r.config(), daemons)
}

// MergePassphrases keeps both the export's current passphrase and the data directory's, because either may be the newer one. If the
// directory is up to date, the directory's passphrase remains the current one, unless the export's passphrase is known to have replaced it.
func MergePassphrases(given, stored installation.KeyFile, upToDate bool) (current, old []byte) {
	givenIsOlder := bytes.Equal(given.Passphrase, stored.OldPassphrase) && !bytes.Equal(given.OldPassphrase, stored.Passphrase)
	switch {
	case len(given.Passphrase) == 0 || givenIsOlder:
		return stored.Passphrase, stored.OldPassphrase
	case len(stored.Passphrase) > 0 && !bytes.Equal(given.Passphrase, stored.Passphrase):
		if upToDate && !bytes.Equal(given.OldPassphrase, stored.Passphrase) {
			return stored.Passphrase, given.Passphrase
		}
		return given.Passphrase, stored.Passphrase
	case len(stored.OldPassphrase) > 0:
		return given.Passphrase, stored.OldPassphrase
	}
	return given.Passphrase, given.OldPassphrase
}
