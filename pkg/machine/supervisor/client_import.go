package supervisor

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/clientfile"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/rescuer"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// This file sets up the data directory of a client: a machine that runs only the CSI services, for a cluster elsewhere.

// loadClient reads a client's state and file, after importing a new file if the options have one.
func (l *loader) loadClient(ctx context.Context, o installation.Options) (err error) {
	l.State, err = installation.LoadState(l.Dir)
	if o.ClientFile != nil && (err == nil || errors.Is(err, fault.NotFound)) {
		err = l.importClient(ctx, o.ClientFile, o.ClientKeys)
	}
	if err != nil {
		return err
	}
	l.UseState(l.State)
	stored, err := os.ReadFile(supervisorapi.ClientFile(l.Dir))
	var file clientfile.File
	if err == nil {
		file, err = clientfile.Parse(bytes.NewReader(stored))
	}
	file.Name = config.Client(l.State.Client)
	l.Client.Store(&file)
	switch {
	case o.Stop: // stopping needs no keys
		return nil
	case err != nil:
		return fault.New(fault.Precondition, "the keys of client %s cannot be read, so run `%s` again: %v",
			l.State.Client, datadir.Command(l.Dir, "client", "import", "FILE"), err)
	}
	if err := errors.Join(l.CheckStartable(), l.State.ChangeListen(o.Listen)); err != nil {
		return err
	}
	l.ListCluster()
	return l.State.Save(l.Dir)
}

// importClient stores a client file, and the passphrase from a key export if there is one. It stores nothing unless the cluster accepts the
// file's keys.
func (l *loader) importClient(ctx context.Context, clientFile, keyExport io.Reader) error {
	file, err := clientfile.Parse(clientFile)
	if err != nil {
		return err
	}
	if err := l.checkSameClient(file); err != nil {
		return err
	}
	keys, err := readClientKeys(file, keyExport)
	if err != nil {
		return err
	}
	if err := l.checkAccess(ctx, file); err != nil {
		return err
	}
	if l.State == nil {
		if l.State, err = newClientState(l.Dir, file); err != nil {
			return err
		}
		if err := l.State.Save(l.Dir); err != nil { // first, because a directory with keys and without this file would be refused
			return err
		}
	}
	if err := errors.Join(os.MkdirAll(l.Paths.Keys(), 0o700), os.MkdirAll(filepath.Dir(installation.KMSPath(l.Dir)), 0o755)); err != nil {
		return fmt.Errorf("create the directories for keys: %w", err)
	}
	if keys != nil {
		if err := importKeys(l.Dir, *keys); err != nil {
			return err
		}
	}
	return durable.WriteIfChanged(supervisorapi.ClientFile(l.Dir), file.Encode(), 0o600)
}

// checkSameClient refuses a file for a directory that belongs to a cluster or to another client.
func (l *loader) checkSameClient(file clientfile.File) error {
	switch {
	case l.State == nil:
		return nil
	case l.State.Client == "":
		return fault.New(fault.Precondition, "%s contains a cluster: import the file with another --data-dir", l.Dir)
	case l.State.Client != string(file.Name) || l.State.FSID != file.FSID:
		return fault.New(fault.Precondition, "%s belongs to client %s of cluster %s, but the file is for client %s of cluster %s: "+
			"import it with another --data-dir", l.Dir, l.State.Client, l.State.FSID, file.Name, file.FSID)
	}
	return l.CheckStartable()
}

// readClientKeys reads the key export of --keys, if there is one.
func readClientKeys(file clientfile.File, keyExport io.Reader) (*installation.KeyFile, error) {
	if keyExport == nil {
		return nil, nil
	}
	given, err := installation.ParseKeyFile(keyExport)
	if err != nil {
		return nil, fmt.Errorf("--keys: %w", err)
	}
	if given.FSID != file.FSID {
		return nil, fault.New(fault.Invalid, "--keys: the export is for cluster %s, but the client file is for %s", given.FSID, file.FSID)
	}
	return &given, nil
}

// importKeys makes the passphrase of an export the current one, so that all machines of a client wrap new keys alike. The directory's
// passphrase becomes the old one. The export is refused if a passphrase would be lost.
func importKeys(dir string, given installation.KeyFile) error {
	stored, err := installation.StoredKeys(dir, given.FSID)
	if err != nil {
		return err
	}
	current, old := rescuer.MergePassphrases(given, stored, false)
	for _, other := range [][]byte{given.OldPassphrase, stored.OldPassphrase} {
		if len(other) > 0 && !bytes.Equal(other, current) && !bytes.Equal(other, old) {
			return fault.New(fault.Precondition, "--keys: a machine can store two passphrases, and this one would need three; nothing was "+
				"changed. Run `holdfast volume change-passphrase` on the machine of the export, and export again. If the volumes no longer "+
				"need %s, move that file to a safe place", passphrase.OldPath(dir))
		}
	}
	// The old passphrase comes first, because its file may get the current one.
	files := []installation.SecretFile{{Path: passphrase.OldPath(dir), Data: old}, {Path: passphrase.Path(dir), Data: current}}
	if len(stored.KMS) == 0 {
		files = append(files, installation.SecretFile{Path: installation.KMSPath(dir), Data: given.KMS})
	}
	if err := installation.WriteSecrets(files); err != nil || len(stored.Passphrase) > 0 {
		return err // the export may lack the directory's own passphrase, so the status keeps asking for a new export
	}
	return given.RecordExport(dir)
}

// checkAccess connects to the cluster as both users of a client file.
func (l *loader) checkAccess(ctx context.Context, file clientfile.File) error {
	for _, user := range file.Users() {
		if _, err := l.access.DialAsClient(ctx, file, user); err != nil {
			return fmt.Errorf("nothing was imported: %w; %s", err, installation.ConnectAction(file, err))
		}
	}
	return nil
}

func newClientState(dir string, file clientfile.File) (*installation.State, error) {
	port, err := installation.ChoosePorts(dir, installation.DefaultAddress, 0, 1)
	if err != nil {
		return nil, err
	}
	return &installation.State{
		Identity: config.Identity{
			Kind: config.IdentityKind, Version: installation.ClientStateVersion, FSID: file.FSID, CSI: true, Client: string(file.Name),
			Listen: net.JoinHostPort(installation.DefaultAddress, strconv.Itoa(port)),
		},
		Address: installation.DefaultAddress, NoAgent: true,
		// Two machines with one node name could mount the same RBD volume at once, and host names are often not unique.
		NodeName: installation.NodeName() + "-" + strings.ToLower(rand.Text()[:6]),
	}, nil
}
