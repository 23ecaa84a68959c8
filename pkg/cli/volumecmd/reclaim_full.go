package volumecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/headroom"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

const (
	maxRaiseDuration    = 10 * time.Minute // the longest time for which the full ratio stays raised
	restoreRatioTimeout = time.Minute
	writableTimeout     = 2 * time.Minute // time for the OSDs to learn the new ratio and stop reporting full
	reclaimInterval     = 3 * time.Second
	idlePasses          = 3 // stop after this many consecutive passes that free nothing
)

// cephTool sends commands with the `ceph` command, with the administrator's key.
type cephTool struct {
	run  command.Runner
	conf string // "" uses Ceph's default
}

var _ headroom.Cluster = cephTool{}

// Ask runs `ceph`.
func (t cephTool) Ask(ctx context.Context, c headroom.Command) ([]byte, error) {
	args := []string{"--format", "json", "--connect-timeout", "20"}
	if t.conf != "" {
		args = append(args, "--conf", t.conf)
	}
	args = append(args, strings.Fields(c.Prefix)...)
	for _, a := range c.Args {
		args = append(args, fmt.Sprint(a.Value))
	}
	result, err := t.run.Run(ctx, command.Cmd{Name: "ceph", Args: args})
	if err != nil {
		return nil, fmt.Errorf("query the monitors as the administrator (--ceph-conf selects another cluster or key): %w", err)
	}
	return result.Stdout, nil
}

// adminCephTool returns a cephTool that uses --ceph-conf if it is set, or else the data directory's cluster, or else Ceph's default
// configuration.
func adminCephTool(cmd *cobra.Command) (cephTool, error) {
	t := cephTool{run: command.Steady{}}
	t.conf, _ = cmd.Flags().GetString("ceph-conf")
	if t.conf != "" {
		return t, nil
	}
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return t, err
	}
	if id, _ := config.ReadIdentity(dir); id.Client != "" { // Ceph's default configuration may be that of another cluster
		return t, fault.New(fault.Precondition, "--full needs the key of the cluster's administrator, which a client does not have: "+
			"free space on the cluster's machine first, or delete a volume")
	}
	if conf := filepath.Join(dir, "ceph.conf"); fileExists(conf) {
		t.conf = conf
	}
	return t, nil
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// whileWritable raises the full ratio while work runs. It restores the ratio afterwards, even if ctx is cancelled. If this process is
// killed, the next run or the supervisor restores it.
func whileWritable(cmd *cobra.Command, c headroom.Cluster, work func(context.Context) error) (err error) {
	output := cmd.ErrOrStderr()
	ctx, cancel := context.WithTimeout(cmd.Context(), maxRaiseDuration)
	defer cancel()
	ratio, err := headroom.Raise(ctx, c, time.Now().Add(maxRaiseDuration+restoreRatioTimeout))
	if errors.Is(err, headroom.ErrRoom) {
		fmt.Fprintln(output, "no OSD is full: the full ratio is unchanged")
		return work(ctx)
	}
	defer func() {
		ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreRatioTimeout)
		defer cancel()
		old, failed := headroom.Restore(ending, c)
		if failed != nil {
			failed = fmt.Errorf("restore the full ratio (to retry, repeat the command or run `holdfast up`): %w", failed)
		} else if old > 0 {
			fmt.Fprintf(output, "the full ratio was restored to %s\n", asPercent(old))
		}
		err = errors.Join(err, failed)
	}()
	if err != nil {
		return err
	}
	fmt.Fprintf(output, "the full ratio is raised to %s for at most %v: all clients of the cluster can write during this time\n",
		asPercent(ratio), maxRaiseDuration)
	waiting, stop := context.WithTimeout(ctx, writableTimeout)
	defer stop()
	if err := headroom.Writable(waiting, c); err != nil {
		return fmt.Errorf("wait until clients can write: %w", err)
	}
	return work(ctx)
}

func asPercent(ratio float64) string { return fmt.Sprintf("%.4g %%", 100*ratio) }

// reclaimAll repeats reclaim until it frees nothing more, because a file system releases space shortly after files are deleted.
func reclaimAll(ctx context.Context, reclaim func(context.Context) (volumeapi.Reclaimed, error)) (volumeapi.Reclaimed, error) {
	var all volumeapi.Reclaimed
	idle := 0
	err := wait.Until(ctx, reclaimInterval, func() (bool, error) {
		done, err := reclaim(ctx)
		switch {
		case errors.Is(err, fault.Exhausted): // the services have not seen the new ratio yet
			return false, nil
		case err != nil:
			return false, err
		}
		if all.How == "" {
			all = done
		}
		if done.After < all.After || done.After < done.Before {
			idle = 0
		}
		all.After, all.Trimmed = done.After, max(all.Trimmed, done.Trimmed)
		idle++
		return idle >= idlePasses, nil
	})
	return all, err
}

// awaitFreeSpace waits until the user has deleted enough data.
func awaitFreeSpace(ctx context.Context, cmd *cobra.Command, c headroom.Cluster, old float64) error {
	fmt.Fprintf(cmd.ErrOrStderr(), "you can now delete files and run fstrim; this command exits when every OSD is less than %s full\n",
		asPercent(old))
	err := wait.Until(ctx, reclaimInterval, func() (bool, error) {
		now, err := headroom.Look(ctx, c)
		return err == nil && now.Fullest < old, err
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return fault.New(fault.Exhausted, "after %v an OSD is still at least %s full: delete more data, or add a disk",
			maxRaiseDuration, asPercent(old))
	}
	return err
}

// reclaimTable returns the result as a table.
func reclaimTable(done volumeapi.Reclaimed) *console.Table {
	return &console.Table{
		Header: []string{"NAME", "BY", "TRIMMED", "ALLOCATED BEFORE", "AFTER"},
		Rows:   [][]string{{done.Name, done.How, done.Trimmed.String(), done.Before.String(), done.After.String()}},
	}
}
