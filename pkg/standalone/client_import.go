package standalone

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
	"reflect"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/clientfile"
	"github.com/holdfast-storage/holdfast/pkg/internal/passphrase"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/unixhttp"
)

// This file sets up the data directory of a client: a machine that runs only the CSI services, for a cluster elsewhere.

// clientStateVersion is the version of a client's cluster.json. Older programs refuse it, and so never create a cluster in the directory.
const clientStateVersion = 2

// isClient reports whether the options are for a client's data directory.
func (o *Options) isClient() bool {
	stored, _ := localapi.ReadIdentity(o.DataDir)
	return o.ClientFile != nil || stored.Client != ""
}

// loadClient reads a client's state and file, after importing a new file if the options have one.
func (s *Supervisor) loadClient(ctx context.Context, o Options) (err error) {
	s.state, err = loadState(s.dir)
	if o.ClientFile != nil && (err == nil || errors.Is(err, fault.NotFound)) {
		err = s.importClient(ctx, o.ClientFile, o.ClientKeys)
	}
	if err != nil {
		return err
	}
	s.config = s.state.config(s.dir)
	stored, err := os.ReadFile(localapi.ClientFile(s.dir))
	var file clientfile.File
	if err == nil {
		file, err = clientfile.Parse(bytes.NewReader(stored))
	}
	file.Name = daemon.Client(s.state.Client)
	s.client.Store(&file)
	s.probe.Namespace, s.probe.Object = file.Name.ProbeNamespace(), s.state.NodeName // several machines may share a client
	switch {
	case o.Stop: // stopping needs no keys
		return nil
	case err != nil:
		return fault.New(fault.Precondition, "the keys of client %s cannot be read, so run `%s` again: %v",
			s.state.Client, facts{dir: s.dir}.command("client", "import", "FILE"), err)
	}
	if err := errors.Join(s.checkStartable(), s.state.changeListen(o.Listen)); err != nil {
		return err
	}
	s.listCluster()
	return s.state.save(s.dir)
}

// checkForClient refuses the options that only a cluster has.
func (o *Options) checkForClient() error {
	allowed := Options{DataDir: o.DataDir, Listen: o.Listen, ClientFile: o.ClientFile, ClientKeys: o.ClientKeys}
	if !reflect.DeepEqual(*o, allowed) || o.Listen != "" && !unixhttp.IsLocal(o.Listen) {
		return fault.New(fault.Invalid, "%s belongs to a client, for which `holdfast up` accepts only --listen with a loopback address; "+
			"to create a cluster on this machine, choose another --data-dir", o.DataDir)
	}
	return nil
}

// importClient stores a client file, and the passphrase from a key export if there is one. It stores nothing unless the cluster accepts the
// file's keys.
func (s *Supervisor) importClient(ctx context.Context, clientFile, keyExport io.Reader) error {
	file, err := clientfile.Parse(clientFile)
	if err != nil {
		return err
	}
	if err := s.checkSameClient(file); err != nil {
		return err
	}
	keys, err := readClientKeys(file, keyExport)
	if err != nil {
		return err
	}
	if err := s.checkAccess(ctx, file); err != nil {
		return err
	}
	if s.state == nil {
		if s.state, err = newClientState(s.dir, file); err != nil {
			return err
		}
		if err := s.state.save(s.dir); err != nil { // first, because a directory with keys and without this file would be refused
			return err
		}
	}
	if err := errors.Join(os.MkdirAll(s.paths.Keys(), 0o700), os.MkdirAll(filepath.Dir(kmsPath(s.dir)), 0o755)); err != nil {
		return fmt.Errorf("create the directories for keys: %w", err)
	}
	if keys != nil {
		if err := importKeys(s.dir, *keys); err != nil {
			return err
		}
	}
	return writeIfChanged(localapi.ClientFile(s.dir), file.Encode(), 0o600)
}

// checkSameClient refuses a file for a directory that belongs to a cluster or to another client.
func (s *Supervisor) checkSameClient(file clientfile.File) error {
	switch {
	case s.state == nil:
		return nil
	case s.state.Client == "":
		return fault.New(fault.Precondition, "%s contains a cluster: import the file with another --data-dir", s.dir)
	case s.state.Client != string(file.Name) || s.state.FSID != file.FSID:
		return fault.New(fault.Precondition, "%s belongs to client %s of cluster %s, but the file is for client %s of cluster %s: "+
			"import it with another --data-dir", s.dir, s.state.Client, s.state.FSID, file.Name, file.FSID)
	}
	return s.checkStartable()
}

// readClientKeys reads the key export of --keys, if there is one.
func readClientKeys(file clientfile.File, keyExport io.Reader) (*keyFile, error) {
	if keyExport == nil {
		return nil, nil
	}
	given, err := parseKeyFile(keyExport)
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
func importKeys(dir string, given keyFile) error {
	stored, err := storedKeys(dir, given.FSID)
	if err != nil {
		return err
	}
	current, old := mergePassphrases(given, stored, false)
	for _, other := range [][]byte{given.OldPassphrase, stored.OldPassphrase} {
		if len(other) > 0 && !bytes.Equal(other, current) && !bytes.Equal(other, old) {
			return fault.New(fault.Precondition, "--keys: a machine can store two passphrases, and this one would need three; nothing was "+
				"changed. Run `holdfast volume change-passphrase` on the machine of the export, and export again. If the volumes no longer "+
				"need %s, move that file to a safe place", passphrase.OldPath(dir))
		}
	}
	// The old passphrase comes first, because its file may get the current one.
	files := []secretFile{{passphrase.OldPath(dir), old}, {passphrase.Path(dir), current}}
	if len(stored.KMS) == 0 {
		files = append(files, secretFile{kmsPath(dir), given.KMS})
	}
	if err := writeSecrets(files); err != nil || len(stored.Passphrase) > 0 {
		return err // the export may lack the directory's own passphrase, so the status keeps asking for a new export
	}
	return given.recordExport(dir)
}

// checkAccess connects to the cluster as both users of a client file.
func (s *Supervisor) checkAccess(ctx context.Context, file clientfile.File) error {
	for _, user := range file.Users() {
		if _, err := s.dialAsClient(ctx, file, user); err != nil {
			return fmt.Errorf("nothing was imported: %w; %s", err, connectAction(file, err))
		}
	}
	return nil
}

func newClientState(dir string, file clientfile.File) (*State, error) {
	port, err := choosePorts(dir, DefaultAddress, 0, 1)
	if err != nil {
		return nil, err
	}
	return &State{
		Identity: localapi.Identity{
			Kind: localapi.IdentityKind, Version: clientStateVersion, FSID: file.FSID, CSI: true, Client: string(file.Name),
			Listen: net.JoinHostPort(DefaultAddress, strconv.Itoa(port)),
		},
		Address: DefaultAddress, NoAgent: true,
		// Two machines with one node name could mount the same RBD volume at once, and host names are often not unique.
		NodeName: nodeName() + "-" + strings.ToLower(rand.Text()[:6]),
	}, nil
}
