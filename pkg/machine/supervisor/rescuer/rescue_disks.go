package rescuer

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
)

func isRegular(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular()
}

// findFileOSDs lists the OSDs whose data is in the data directory.
func findFileOSDs(dir string) (list []installation.FoundOSD) {
	for _, path := range slices.DeleteFunc(installation.StorePaths(dir), func(path string) bool { return !isRegular(path) }) {
		file, err := os.Open(path)
		if err != nil {
			continue // the OSD is reported as missing
		}
		head, _ := io.ReadAll(io.LimitReader(file, signature.LabelSize))
		file.Close()
		if label, ok := signature.ParseLabel(head); ok {
			list = append(list, installation.FoundOSD{OSD: *label.OSD, Path: path})
		}
	}
	return list
}

// checkStopped returns an error if the cluster is running, even if it runs from another data directory.
func checkStopped(ctx context.Context, fsid string, osds []installation.FoundOSD) error {
	processes, err := process.List("/")
	if err != nil {
		return err
	}
	for _, p := range processes {
		conf := process.Flag(p.Args, "--conf")
		isDaemon := slices.Contains([]string{"ceph-mon", "ceph-osd", "ceph-mgr", "ceph-mds"}, p.Program())
		if !isDaemon || !slices.Contains(p.Args, "--foreground") {
			continue
		}
		if text, err := os.ReadFile(conf); err == nil && strings.Contains(string(text), fsid) {
			return fault.New(fault.Busy, "the cluster %s is running (%s, pid %d), so nothing was changed. If it needs a rescue, run `%s` first",
				fsid, p.Program(), p.PID, verdict.Facts{Dir: filepath.Dir(conf)}.Command("down"))
		}
	}
	limited, cancel := context.WithTimeout(ctx, installation.LockTimeout) // a tool started by a killed rescue may still be running
	defer cancel()
	var busy int
	if wait.Poll(limited, wait.Interval, func(context.Context) (bool, error) {
		busy = slices.IndexFunc(osds, installation.FoundOSD.InUse)
		return busy < 0, nil
	}) == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return fault.New(fault.Busy, "%s is in use, so nothing was changed: the cluster %s may be running. Stop the processes that "+
		"`fuser -v %s` lists",
		osds[busy].Name(), fsid, shell.Quote(osds[busy].Device()))
}
