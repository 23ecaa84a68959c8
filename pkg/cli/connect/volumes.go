package connect

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
)

// TypeFlag returns the checked value of --type.
func TypeFlag(cmd *cobra.Command) (string, error) {
	name, _ := cmd.Flags().GetString("type")
	if _, known := DriverNames[name]; !known {
		return "", fault.New(fault.Invalid, "--type %q is neither rbd nor cephfs", name)
	}
	return name, nil
}

// RequireRestored refuses a volume whose restore has not finished, because it is deleted if the restore fails. Volumes must stay usable
// without the supervisor, so an unknown state is only a warning.
func RequireRestored(cmd *cobra.Command, v csiclient.Volume) error {
	marked := backupapi.MarkOf(v.Name, v.Driver, v.Context)
	if marked.Mark == "" {
		return nil
	}
	_, err := CallSupervisor(cmd, backupapi.CheckRestored, marked)
	if errors.Is(err, fault.Aborted) {
		return err
	}
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: cannot check that the restore of volume %s has finished; if it has not, the volume will be "+
			"deleted: %v\n", v.Name, err)
	}
	return nil
}

// VolumeTimeout limits one operation on a volume.
const VolumeTimeout = volumeops.Timeout

// DriverNames maps the values of --type to drivers.
var DriverNames = map[string]storage.Driver{"": "", "rbd": storage.RBD, "cephfs": storage.CephFS}

// WithClient runs fn with a client of the cluster and the driver that --type names.
func WithClient(cmd *cobra.Command, fn func(context.Context, *csiclient.Client, storage.Driver) error) error {
	dir, err := DataDir(cmd)
	if err != nil {
		return err
	}
	name, _ := cmd.Flags().GetString("type")
	driver, ok := DriverNames[name]
	if !ok {
		return fmt.Errorf("--type %q is neither rbd nor cephfs", name)
	}
	client, err := csiclient.Open(dir)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(cmd.Context(), VolumeTimeout)
	defer cancel()
	return fn(ctx, client, driver)
}

// CompleteVolumes provides shell completion for volume names.
func CompleteVolumes(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	var names []string
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	_ = WithClient(cmd, func(ctx context.Context, c *csiclient.Client, _ storage.Driver) error {
		list, err := c.List(ctx)
		for _, v := range list {
			names = append(names, v.Name)
		}
		return err
	})
	return names, cobra.ShellCompDirectiveNoFileComp
}
