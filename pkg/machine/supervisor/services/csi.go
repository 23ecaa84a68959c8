package services

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// csiCommand returns the command that runs the CSI services. It contains no secrets: keys come from the CSI calls and from the credentials
// directory.
func (ps *Processes) csiCommand() command.Cmd {
	return command.Cmd{Name: ps.In.Tools.Executable, Args: []string{
		"csi", "--services", "controller,node", "--drivers", "rbd,cephfs",
		"--rbd-endpoint", "unix://" + ps.In.RBDSocket(),
		"--cephfs-endpoint", "unix://" + ps.In.CephFSSocket(),
		"--node-id", ps.In.State.NodeName,
		"--config", filepath.Join(ps.In.CSIDir(), "config.json"),
		"--credentials-dir", filepath.Join(ps.In.CSIDir(), "credentials"),
		"--state-dir", ps.In.NodeDir(),
		"--attach-socket", ps.In.AttachSocket(),
		"--metrics-listen", ps.In.MetricsOf(child.CSI),
		"--admin-socket", volumeapi.Socket(ps.In.Dir),
	}}
}

func (ps *Processes) attachCommand() command.Cmd {
	return command.Cmd{Name: ps.In.Tools.Executable, Args: []string{
		"attach", "--socket", ps.In.AttachSocket(), "--state-dir", ps.In.AttachDir(),
	}}
}

// StartCSI starts the attach daemon and the CSI services.
func (ps *Processes) StartCSI(context.Context) error {
	for _, dir := range []string{ps.In.AttachDir(), ps.In.NodeDir()} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return fmt.Errorf("make directory: %w", err)
		}
	}
	if _, err := ps.Supervise(child.Attach, ps.attachCommand()); err != nil {
		return err
	}
	_, err := ps.Supervise(child.CSI, ps.csiCommand())
	return err
}

// AwaitCSI waits until the CSI services respond.
func (ps *Processes) AwaitCSI(ctx context.Context) error {
	return wait.Within(ctx, installation.CSITimeout, "the CSI services do not respond", filepath.Join(ps.In.Paths.Log(), "csi.out"),
		func(ctx context.Context) (bool, error) {
			for _, path := range []string{ps.In.RBDSocket(), ps.In.CephFSSocket(), volumeapi.Socket(ps.In.Dir)} {
				conn, err := (&net.Dialer{}).DialContext(ctx, "unix", path)
				if err != nil {
					return false, err
				}
				conn.Close()
			}
			return true, nil
		})
}
