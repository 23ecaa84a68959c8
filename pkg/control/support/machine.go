package support

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
)

// logBytes is the number of bytes collected from the end of each log file.
const logBytes = 1 << 20

// Machine is the cluster of `holdfast up`.
type Machine struct {
	Dir      string // the data directory
	Holdfast string // the path of the program
	Runner   command.Runner
	IsDown   bool // no daemon runs
}

// Source returns the items to collect from the machine. The cluster may be down or damaged, but its directory must exist and be readable.
func (m Machine) Source() (Source, error) {
	if _, err := os.ReadDir(m.Dir); errors.Is(err, fs.ErrNotExist) {
		return Source{}, fault.New(fault.NotFound,
			"%s does not exist: specify the cluster's directory with --data-dir, or for Kubernetes run `kubectl holdfast support`", m.Dir)
	} else if err != nil {
		return Source{}, fmt.Errorf("read the data directory: %w", err)
	}
	secrets, err := secretsIn(m.Dir)
	if err != nil {
		return Source{}, err
	}
	source := Source{Secrets: secrets}
	paths := config.Paths{Dir: m.Dir}
	holdfast, ceph := m.program(m.Holdfast, "--data-dir="+m.Dir), m.program("ceph")
	source.Groups = []Group{
		{
			fileItem("cluster.json", config.StateFile(m.Dir)),
			fileItem("versions/kernel.txt", "/proc/version"), fileItem("versions/os-release.txt", "/etc/os-release"),
		},
		Logs{m.Dir}.items(),
		directoryItems("plans", ledger.Of(m.Dir).Dir, journal.Suffix, ".plan"),
		{holdfast.Item("status.txt", "status --output=wide"), holdfast.Item("status.json", "status --output=json")},
		InventoryItems(holdfast, "inventory", "/"),
		{m.whileRunning(holdfast).Item("volumes.json", "volume list --output=json")},
	}
	if id, _ := config.ReadIdentity(m.Dir); id.Client != "" { // a client has no daemons of Ceph, and no administrator's key
		return source, nil
	}
	source.Groups = append(source.Groups, Group{fileItem("ceph/ceph.conf", paths.Conf()), ceph.Item("versions/ceph.txt", "--version")},
		CephItems(m.whileRunning(ceph)), CoordinatorItems(m.whileRunning(holdfast)))
	sockets, _ := filepath.Glob(filepath.Join(paths.Run(), "mon.*.asok")) // a directory name that is a bad pattern matches nothing
	for _, socket := range sockets {                                      // these commands work without a quorum
		name := "ceph/" + strings.TrimSuffix(filepath.Base(socket), ".asok") + "-status.json"
		source.Groups = append(source.Groups, Group{m.program("ceph", "daemon", socket).Item(name, "mon_status")})
	}
	return source, nil
}

func secretsIn(dir string) (secrets []storage.Secret, _ error) {
	for _, path := range []string{passphrase.Path(dir), passphrase.OldPath(dir)} { // a user's passphrase matches no recognisable pattern
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrPermission) {
			return nil, fmt.Errorf("read the passphrase, to keep it out of the archive: %w", err)
		}
		secrets = append(secrets, storage.NewSecret(string(data)))
	}
	targets, _ := notify.Directory{DataDir: dir}.Targets(context.Background()) // a precaution: their secrets are never logged
	for _, t := range targets {
		secrets = append(secrets, t.Secrets()...)
	}
	return secrets, nil
}

func (m Machine) program(name string, first ...string) Program {
	return func(ctx context.Context, w io.Writer, args ...string) error {
		return Run(ctx, m.Runner, command.Cmd{
			Name: name, Args: slices.Concat(first, args), Env: config.Paths{Dir: m.Dir}.AdminEnvironment(),
		}, w)
	}
}

// whileRunning returns p, or a program that fails at once if the cluster is down, so that nothing waits for stopped daemons.
func (m Machine) whileRunning(p Program) Program {
	if m.IsDown {
		return func(context.Context, io.Writer, ...string) error { return errors.New("the cluster is not running") }
	}
	return p
}

// directoryItems archives the files of a directory that have one of the extensions. The directory need not exist.
func directoryItems(name, dir string, extensions ...string) (group Group) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Group{{Name: name, Get: func(context.Context, io.Writer) error { return err }}}
	}
	for _, entry := range entries {
		if entry.Type().IsRegular() && slices.Contains(extensions, filepath.Ext(entry.Name())) {
			group = append(group, fileItem(name+"/"+entry.Name(), filepath.Join(dir, entry.Name())))
		}
	}
	return group
}

// fileItem archives the complete lines within the last logBytes bytes of a file.
func fileItem(name, path string) Item {
	return Item{Name: name, Get: func(_ context.Context, w io.Writer) error {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		info, err := file.Stat()
		if err != nil {
			return err
		}
		start := max(0, info.Size()-logBytes)
		data, err := io.ReadAll(io.NewSectionReader(file, start, logBytes))
		if start > 0 {
			_, data, _ = bytes.Cut(data, []byte("\n"))
		}
		_, writeErr := w.Write(data)
		return errors.Join(err, writeErr)
	}}
}
