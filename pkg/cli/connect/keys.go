package connect

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// CheckKeyFile rejects a path inside the data directory, because the file would be lost together with that directory. It also rejects the
// path of a device, because the new file would replace the device node.
func CheckKeyFile(path, dir string) error {
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() || path == "-" {
		return fault.New(fault.Invalid, "%s is not a regular file: specify a new file", path)
	}
	if _, err := os.Stat(filepath.Dir(pathid.Resolve(path))); err != nil {
		return fmt.Errorf("find the directory of %s: %w", path, err)
	}
	if pathid.Within(path, dir) {
		return fault.New(fault.Invalid, "%s is in the data directory, and would be lost with it: choose another place", path)
	}
	return nil
}

// CheckExportPlace is CheckKeyFile for an export, which must outlive the system disk and the cluster.
func CheckExportPlace(path, dir string) error {
	if err := CheckKeyFile(path, dir); err != nil {
		return err
	}
	switch onVolume, err := datadir.IsOnVolume(dir, path); {
	case err != nil:
		return fmt.Errorf("check that %s is outside the cluster: %w", path, err)
	case onVolume:
		return fault.New(fault.Invalid, "%s is on a volume of this cluster, where a rescue cannot read it: name a file on another disk", path)
	case datadir.IsUnmounted(dir, path, datadir.MountRoots()):
		return fault.New(fault.Precondition, "no other disk is mounted at %s, so the keys would be lost together with the system: mount the "+
			"disk first, or write the file to your home directory and move it to another machine", filepath.Dir(path))
	}
	return nil
}

// ExportKeys writes the cluster's keys to a file.
func ExportKeys(cmd *cobra.Command, dir, path string) error {
	client, messages := supervisorapi.NewClient(dir), cmd.ErrOrStderr()
	content, err := client.Keys(cmd.Context())
	if errors.Is(err, jsonrpc.ErrNotRunning) {
		return fmt.Errorf("%w: the keys of OSDs are stored in the monitors, so run `%s up` first", err, console.Self(cmd))
	}
	if err != nil {
		return err
	}
	if err := writeKeyFile(cmd, dir, path, content); err != nil {
		return err
	}
	warnOfLockedVolumes(cmd, client)
	if err := client.KeysExported(cmd.Context(), content); err != nil {
		return err
	}
	fmt.Fprintf(messages, "wrote %s: store it on another machine, and keep it secret\n", path)
	return nil
}

func writeKeyFile(cmd *cobra.Command, dir, path string, content []byte) error {
	keys, err := keyexport.Parse(bytes.NewReader(content))
	if err != nil {
		return fmt.Errorf("read the supervisor's keys: %w", err)
	}
	previous, err := keyexport.ReadPrevious(path)
	if err != nil {
		return err
	}
	if previous.FSID == keys.FSID && previous.HasOtherPassphrase(keys) {
		if err := checkPassphraseUnneeded(cmd, dir, path, previous.File, keys); err != nil {
			return err
		}
	}
	saved, err := previous.Replace(pathid.Resolve(path), keys)
	if saved != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: the earlier %s has keys that this export lacks, so it was saved as %s. "+
			"Keep that file as long as any data may need them\n", path, saved)
	}
	return err
}

// keyCheckTimeout limits the test of the volumes' keys, because a client must be able to export its keys without its cluster.
const keyCheckTimeout = time.Minute

// checkPassphraseUnneeded refuses to replace an export that opens volumes which the cluster's own keys do not open. If the volumes cannot
// be tested, it only warns, because the previous export is then saved under another name.
func checkPassphraseUnneeded(cmd *cobra.Command, dir, path string, previous, keys keyexport.File) error {
	needed, err := findVolumeThatNeeds(cmd.Context(), dir, previous, keys)
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: cannot check whether volumes need the passphrase in %s: %v\n", path, err)
	}
	if needed == nil {
		return nil
	}
	next := fmt.Sprintf("`%[1]s down` and `%[1]s rescue --keys %s`", console.Self(cmd), shell.Quote(path))
	if id, _ := config.ReadIdentity(dir); id.Client != "" {
		next = fmt.Sprintf("`%s client import --keys %s`", console.Self(cmd), shell.Quote(path))
	}
	return fault.New(fault.Precondition, "%s was not replaced: it has a passphrase that this machine lacks, and that %s %q needs. "+
		"Add its keys with %s, then export again", path, needed.Kind, needed.Name, next)
}

func findVolumeThatNeeds(ctx context.Context, dir string, previous, keys keyexport.File) (*volumeapi.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, keyCheckTimeout)
	defer cancel()
	client, err := csiclient.Open(dir)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	secrets, err := client.Secrets("")
	if err != nil {
		return nil, err
	}
	return keyexport.Checker{Volumes: client.Admin(), Secrets: secrets}.FindOnlyOpenedBy(ctx, previous, keys)
}

func warnOfLockedVolumes(cmd *cobra.Command, client *supervisorapi.Client) {
	status, err := client.Status(cmd.Context())
	if err != nil {
		return // the status repeats this warning
	}
	for _, c := range status.Checks {
		if c.Code == string(codes.KeysMissing) {
			is := "is"
			if c.Severity == health.Info {
				is = "may be"
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: the export %s incomplete, because %s: %s\n", is, c.Message, c.Action)
		}
	}
}
