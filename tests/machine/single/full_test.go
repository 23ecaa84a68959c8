package single

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/executable"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
)

// TestSpaceIsFreedOnAFullCluster fills a cluster and runs the command that frees space. It kills the command after each step, and finally
// lets it finish.
func TestSpaceIsFreedOnAFullCluster(t *testing.T) {
	c := newCluster(t)
	c.must("up", "--osds", "1", "--osd-size", "2GiB")
	c.must("volume", "create", "data", "--size", "1GiB")
	at := t.TempDir()
	c.must("volume", "mount", "data", at)
	t.Cleanup(func() { _, _ = c.run("volume", "umount", "data") })
	f := fullCluster{t: t, cluster: c, ceph: realceph.Cluster{Dir: c.dir}}
	big := filepath.Join(at, "big")
	f.fill(big)

	c.refused([]string{"is full", "--full"}, "volume", "reclaim", "data")
	if next := c.status().Verdict.Next; !strings.Contains(next, "HF-POOL-FULL") {
		t.Errorf("status says to do %q", next)
	}
	f.killAfter("config-key set")
	f.killAfter("osd set-full-ratio") // the call that sets the new ratio; an earlier call sets the old one
	if now := f.ratio(); now == f.old {
		t.Error("the command was killed before the ratio was raised")
	}
	if err := unix.Kill(c.supervisor(), unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	c.await("the supervisor is gone", func(st *statusapi.Status) bool { return st.State == statusapi.StateUnsupervised })
	up := c.command(c.holdfast, "--data-dir", c.dir, "up") // exits when the cluster is healthy
	if err := up.Start(); err != nil {
		t.Fatal(err)
	}
	c.await("the supervisor has set the full ratio back", func(*statusapi.Status) bool { return f.ratio() == f.old })
	c.await("the cluster is full again", f.isFull)

	remove := exec.Command("rm", big)
	if err := remove.Start(); err != nil {
		t.Fatal(err)
	}
	var done volumeapi.Reclaimed
	cmd := c.command(c.holdfast, "--data-dir", c.dir, "volume", "reclaim", "data", "--full", "-o", "json")
	var output bytes.Buffer
	cmd.Stderr = &output
	out, err := cmd.Output()
	if err != nil || json.Unmarshal(out, &done) != nil || done.After > 200<<20 {
		t.Errorf("reclaim: %v, %+v\n%s", err, done, output.String())
	}
	if err := remove.Wait(); err != nil {
		t.Error(err)
	}
	if now := f.ratio(); now != f.old {
		t.Errorf("afterwards the full ratio is %s, not %s\n%s", now, f.old, output.String())
	}
	c.await("the cluster has room", func(st *statusapi.Status) bool { return !f.isFull(st) })
	if err := up.Wait(); err != nil {
		t.Error(err)
	}
	if err := os.WriteFile(filepath.Join(at, "new"), []byte("new"), 0o600); err != nil {
		t.Error(err)
	}
}

type fullCluster struct {
	t       *testing.T
	cluster *cluster
	ceph    realceph.Cluster
	old     string // the full ratio, as the monitors print it
}

// fill writes a file and sets the full ratio a little below the OSD's usage. The margin is needed because the OSD's database occasionally
// shrinks, and that must not clear the full condition. A lower ratio also saves writing the whole OSD.
func (f *fullCluster) fill(path string) {
	f.t.Helper()
	if err := os.WriteFile(path, bytes.Repeat([]byte("full"), 128<<20), 0o600); err != nil {
		f.t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		f.t.Fatal(err)
	}
	defer file.Close()
	if err := file.Sync(); err != nil {
		f.t.Fatal(err)
	}
	var usage struct {
		Nodes []struct {
			Utilization float64 `json:"utilization"`
		} `json:"nodes"`
	}
	f.cluster.await("the manager knows of the data", func(*statusapi.Status) bool {
		err := json.Unmarshal([]byte(f.ceph.Tool(f.t, "ceph", "osd", "df", "-f", "json")), &usage)
		return err == nil && len(usage.Nodes) == 1 && usage.Nodes[0].Utilization > 25
	})
	for i, ratio := range []string{"nearfull", "backfillfull", "full"} {
		f.ceph.Tool(f.t, "ceph", "osd", "set-"+ratio+"-ratio", fmt.Sprintf("%.3f", usage.Nodes[0].Utilization/100-0.03+0.001*float64(i)))
	}
	f.old = f.ratio()
	f.cluster.await("the cluster is full", f.isFull)
}

func (f *fullCluster) isFull(st *statusapi.Status) bool { return check(st, "HF-POOL-FULL") }

func (f *fullCluster) ratio() string {
	f.t.Helper()
	for line := range strings.Lines(f.ceph.Tool(f.t, "ceph", "osd", "dump")) {
		if ratio, found := strings.CutPrefix(line, "full_ratio "); found {
			return strings.TrimSpace(ratio)
		}
	}
	f.t.Fatal("the OSD map has no full ratio")
	return ""
}

// killAfter starts the command with a `ceph` program that hangs at the given step, and kills the command at that step.
func (f *fullCluster) killAfter(step string) {
	f.t.Helper()
	real, err := exec.LookPath("ceph")
	if err != nil {
		f.t.Fatal(err)
	}
	dir := f.t.TempDir()
	done := filepath.Join(dir, "done")
	script := fmt.Sprintf(`#!/bin/sh
%s "$@" || exit
case "$*" in
*"%s %s"*) ;;
*"%s"*) touch %s; exec tail --pid=$PPID -f /dev/null ;;
esac
`, real, step, f.old, step, done)
	if err := executable.Write(filepath.Join(dir, "ceph"), []byte(script)); err != nil {
		f.t.Fatal(err)
	}
	cmd := f.cluster.command(f.cluster.holdfast, "--data-dir", f.cluster.dir, "volume", "reclaim", "data", "--full")
	cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
	if err := cmd.Start(); err != nil {
		f.t.Fatal(err)
	}
	f.cluster.await("the command has done "+step, func(*statusapi.Status) bool {
		_, err := os.Stat(done)
		return err == nil
	})
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}
