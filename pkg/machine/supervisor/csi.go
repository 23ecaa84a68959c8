package supervisor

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
)

func (in *installation) csiDir() string       { return filepath.Join(in.dir, "csi") }
func (in *installation) rbdSocket() string    { return filepath.Join(in.csiDir(), "rbd.sock") }
func (in *installation) cephfsSocket() string { return filepath.Join(in.csiDir(), "cephfs.sock") }
func (in *installation) attachSocket() string { return filepath.Join(in.paths.Run(), "attach.sock") }

func (in *installation) attachDir() string { return filepath.Join(in.paths.Run(), "attach") }
func (in *installation) nodeDir() string   { return filepath.Join(in.paths.Run(), "node") }

// csiCommand returns the command that runs the CSI services. It contains no secrets: keys come from the CSI calls and from the credentials
// directory.
func (ps *processes) csiCommand() command.Cmd {
	return command.Cmd{Name: ps.tools.Executable, Args: []string{
		"csi", "--services", "controller,node", "--drivers", "rbd,cephfs",
		"--rbd-endpoint", "unix://" + ps.rbdSocket(),
		"--cephfs-endpoint", "unix://" + ps.cephfsSocket(),
		"--node-id", ps.state.NodeName,
		"--config", filepath.Join(ps.csiDir(), "config.json"),
		"--credentials-dir", filepath.Join(ps.csiDir(), "credentials"),
		"--state-dir", ps.nodeDir(),
		"--attach-socket", ps.attachSocket(),
		"--metrics-listen", ps.metricsOf(child.CSI),
		"--admin-socket", volumeapi.Socket(ps.dir),
	}}
}

func (ps *processes) attachCommand() command.Cmd {
	return command.Cmd{Name: ps.tools.Executable, Args: []string{
		"attach", "--socket", ps.attachSocket(), "--state-dir", ps.attachDir(),
	}}
}

func (ps *processes) startCSI(context.Context) error {
	for _, dir := range []string{ps.attachDir(), ps.nodeDir()} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return fmt.Errorf("make directory: %w", err)
		}
	}
	if _, err := ps.supervise(child.Attach, ps.attachCommand()); err != nil {
		return err
	}
	_, err := ps.supervise(child.CSI, ps.csiCommand())
	return err
}

func (ps *processes) awaitCSI(ctx context.Context) error {
	return wait.Within(ctx, csiTimeout, "the CSI services do not respond", filepath.Join(ps.paths.Log(), "csi.out"),
		func(ctx context.Context) (bool, error) {
			for _, path := range []string{ps.rbdSocket(), ps.cephfsSocket(), volumeapi.Socket(ps.dir)} {
				conn, err := (&net.Dialer{}).DialContext(ctx, "unix", path)
				if err != nil {
					return false, err
				}
				conn.Close()
			}
			return true, nil
		})
}
