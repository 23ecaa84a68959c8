package single

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

func TestIncidentsAreReported(t *testing.T) {
	c := newCluster(t)
	c.must(small...)
	mount := filepath.Join(scratch.Dir(t, "m"), "data")
	t.Cleanup(func() { _, _ = c.run("volume", "umount", "data") })
	c.must("volume", "create", "data", "--size", "64MiB")
	c.must("volume", "mount", "data", mount)
	t.Cleanup(func() { _, _ = c.run("volume", "umount", "shared") })
	c.must("volume", "create", "shared", "--type", "cephfs", "--size", "64MiB") // an empty volume of this type raises no warning
	c.must("volume", "mount", "shared", mount+"-shared")
	in := subscribe(t, c)
	_ = t.Run("a full volume", func(t *testing.T) { testFullVolume(t, c, mount) }) &&
		t.Run("a dead supervisor", func(t *testing.T) { testWatchdog(t, c, in, mount) }) &&
		t.Run("an OSD without its file", func(t *testing.T) { testMissingFile(t, c, in, mount) })
}

// TestIncidentOfAReplacedFileLosesNoWrite replaces the file of the only OSD by a copy, as a move to another disk and back does.
func TestIncidentOfAReplacedFileLosesNoWrite(t *testing.T) {
	c := newCluster(t)
	c.must(append(slices.Clone(small), "--osds", "1")...)
	mount := filepath.Join(scratch.Dir(t, "m"), "data")
	t.Cleanup(func() { _, _ = c.run("volume", "umount", "data") })
	c.must("volume", "create", "data", "--size", "64MiB")
	store := filepath.Join(c.dir, "osd.0", "block")
	if out, err := c.command("cp", "--sparse=always", store, store+".copy").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := os.Rename(store+".copy", store); err != nil {
		t.Fatal(err)
	}
	c.must("volume", "mount", "data", mount)
	if err := os.WriteFile(filepath.Join(mount, "file"), []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.must("volume", "umount", "data")
	st := c.await("the replaced file is reported", func(st *statusapi.Status) bool { return check(st, string(codes.OSDDiskDead)) })
	c.refused([]string{"osd restore-file 0", "--force"}, "down")
	c.must("osd", "restore-file", "0", "--dry-run")

	marker := filepath.Join(c.dir, "osd.0", "holdfast-made")
	if err := os.Rename(marker, marker+".away"); err != nil {
		t.Fatal(err)
	}
	c.refused([]string{"osd remove 0"}, "osd", "restore-file", "0")
	if err := os.Rename(marker+".away", marker); err != nil {
		t.Fatal(err)
	}
	c.must("osd", "restore-file", "0")
	c.await("the OSD runs on the saved file", func(now *statusapi.Status) bool {
		return healthy(now) && daemonNamed(now, "osd.0").PID != daemonNamed(st, "osd.0").PID
	})
	c.must("down")
	c.must("up")
	c.must("volume", "mount", "data", mount)
	if text, err := os.ReadFile(filepath.Join(mount, "file")); string(text) != "text" {
		t.Errorf("the volume has %q: %v", text, err)
	}
}

// TestIncidentOfARemovedImageIsReported follows both fixes that `holdfast explain` gives.
func TestIncidentOfARemovedImageIsReported(t *testing.T) {
	c := newCluster(t)
	c.must(append(slices.Clone(small), "--osds", "1")...)
	in := subscribe(t, c)
	var volume struct {
		Context struct {
			Image string `json:"image"`
		} `json:"context"`
	}
	created, err := c.command(c.holdfast, "--data-dir", c.dir, "volume", "create", "lost", "--size", "16MiB", "-o", "json").Output()
	if err := errors.Join(err, json.Unmarshal(created, &volume)); err != nil {
		t.Fatal(err)
	}
	expect := func(what string, lost bool) {
		t.Helper()
		c.must("volume", "orphans")
		c.await(what, func(st *statusapi.Status) bool {
			return check(st, string(codes.VolumeLost)) == lost && (st.Health == health.Err) == lost
		})
	}
	c.tool(t, "", "rbd", "trash", "move", "rbd/"+volume.Context.Image)
	expect("the status reports an image in the trash", true)
	in.await(t, "problem", string(codes.VolumeLost))
	if output := c.must("volume", "delete", "lost", "--dry-run"); !strings.Contains(output, "trash restore") {
		t.Errorf("a deletion does not mention the recovery:\n%s", output)
	}
	id, _, _ := strings.Cut(c.tool(t, "", "rbd", "trash", "list", "rbd"), " ")
	c.tool(t, "", "rbd", "trash", "restore", "rbd/"+id)
	expect("the restored image is accepted", false)

	c.must("volume", "snapshot", "create", "lost", "nightly")
	c.tool(t, "", "rbd", "snap", "purge", "--no-progress", "rbd/"+volume.Context.Image)
	c.tool(t, "", "rbd", "rm", "--no-progress", "rbd/"+volume.Context.Image)
	if output := c.must("volume", "list", "-o", "json"); !strings.Contains(output, `"condition": "lost`) { // before any search
		t.Errorf("the volumes:\n%s", output)
	}
	if output := c.must("volume", "snapshot", "list", "-o", "json"); !strings.Contains(output, `"state": "lost"`) {
		t.Errorf("the snapshots:\n%s", output)
	}
	c.must("volume", "snapshot", "delete", "nightly", "--yes")
	expect("the status reports a removed image", true)
	c.must("volume", "delete", "lost", "--yes")
	expect("the deleted volume is not reported", false)
}

// A snapshot that cannot be checked must not hide the loss of the volumes. A restart then recovers the files.
func TestIncidentOfARemovedFileSystemIsReported(t *testing.T) {
	c := newCluster(t)
	c.must(append(slices.Clone(small), "--osds", "1")...)
	c.must("volume", "create", "files", "--type", "cephfs", "--size", "16MiB")
	mount := filepath.Join(scratch.Dir(t, "m"), "files")
	t.Cleanup(func() { _, _ = c.run("volume", "umount", "files") })
	c.must("volume", "mount", "files", mount)
	if err := os.WriteFile(filepath.Join(mount, "note"), []byte("kept"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.must("volume", "umount", "files")
	c.must("volume", "snapshot", "create", "files", "nightly")
	testRBDStartsWithoutCephFS(t, c)
	removeFilesystem(t, c)
	c.await("the status reports the file system", func(st *statusapi.Status) bool {
		return st.Health == health.Err && check(st, string(codes.MDSDown)) && hasFinding(st, health.WritesRBDOnly)
	})
	c.refused([]string{"nightly", "docs/guides/volumes.md"}, "volume", "orphans") // the snapshot cannot be checked
	if output := c.must("volume", "snapshot", "list", "-o", "json"); !strings.Contains(output, `"unknown"`) {
		t.Errorf("the snapshot of a removed file system:\n%s", output)
	}
	c.await("the status reports the volume", func(st *statusapi.Status) bool { return check(st, string(codes.VolumeLost)) })

	c.must("down")
	c.must("up")
	if output := c.must("volume", "orphans", "-o", "json"); strings.TrimSpace(output) != "[]" {
		t.Errorf("after the recovery:\n%s", output)
	}
	c.must("volume", "mount", "files", mount)
	if got, err := os.ReadFile(filepath.Join(mount, "note")); string(got) != "kept" {
		t.Errorf("the file contains %q: %v", got, err)
	}
	c.must("volume", "umount", "files")
	testNoRecoveryWithoutTheDataPool(t, c)
}

func testRBDStartsWithoutCephFS(t *testing.T, c *cluster) {
	c.refused([]string{"restart together"}, "upgrade")
	c.tool(t, "", "ceph", "fs", "set", config.Filesystem, "max_mds", "2")
	c.await("CephFS works with one of two ranks", func(st *statusapi.Status) bool {
		return check(st, string(codes.MDSDown)) && hasFinding(st, health.WritesWork)
	})
	c.tool(t, "", "ceph", "fs", "set", config.Filesystem, "max_mds", "1")
	c.tool(t, "", "ceph", "fs", "fail", config.Filesystem)
	c.must("down")
	if output := c.must("up"); !strings.Contains(output, "joinable true") {
		t.Errorf("the start does not name the next step:\n%s", output)
	}
	c.must("volume", "create", "disk", "--size", "16MiB", "--block")
	c.must("volume", "mount", "disk", filepath.Join(scratch.Dir(t, "m"), "disk"), "--block")
	c.must("volume", "umount", "disk")
	c.must("volume", "delete", "disk", "--yes")
	c.tool(t, "", "ceph", "fs", "set", config.Filesystem, "joinable", "true")
	c.await("CephFS is back", healthy)
}

func removeFilesystem(t *testing.T, c *cluster) {
	t.Helper()
	c.tool(t, "", "ceph", "fs", "fail", config.Filesystem)
	c.tool(t, "", "ceph", "fs", "rm", config.Filesystem, "--yes-i-really-mean-it")
}

func testNoRecoveryWithoutTheDataPool(t *testing.T, c *cluster) {
	removeFilesystem(t, c)
	c.tool(t, "", "ceph", "osd", "pool", "rename", config.PoolData, "old.data")
	c.must("down")
	if output, err := c.run("up"); err == nil || !strings.Contains(output, config.PoolMeta) || !strings.Contains(output, "Missing data") {
		t.Fatalf("the old metadata was not refused: %v\n%s", err, output)
	}
	c.must("volume", "create", "meanwhile", "--size", "16MiB", "--block")
	c.tool(t, "", "ceph", "osd", "pool", "rename", config.PoolMeta, "old.meta")
	c.must("down")
	c.must("up")
	c.refused([]string{"nightly", "its data is lost"}, "volume", "orphans") // the snapshot cannot be checked
	c.await("the volume is lost", func(st *statusapi.Status) bool { return check(st, string(codes.VolumeLost)) })
}

func testFullVolume(t *testing.T, c *cluster, mount string) {
	file := filepath.Join(mount, "large")
	if err := os.WriteFile(file, make([]byte, 70<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("fill the volume: %v", err)
	}
	c.await("the volume is reported as full", func(st *statusapi.Status) bool {
		return st.Health == health.Warn && check(st, string(codes.VolumeFull))
	})
	list := c.must("volume", "list", "-o", "json")
	if !strings.Contains(list, `"free_bytes": 0`) || strings.Count(list, "free_bytes") != 2 {
		t.Errorf("the list does not show the free space:\n%s", list)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	c.await("the warning has cleared", healthy)
	c.must("volume", "create", "unmounted", "--size", "64MiB")
	c.refused([]string{"--force"}, "volume", "expand", "unmounted", "100TiB")
	for _, volume := range []string{"unmounted", "shared"} {
		for step, size := range []string{"+4MiB", "+4GiB", "+4MiB"} {
			if out := c.must("volume", "expand", volume, size); strings.Contains(out, "warning:") != (step > 0) {
				t.Errorf("growth of %s by %s: %s", volume, size, out)
			}
		}
	}
	c.must("volume", "expand", "unmounted", "10TiB", "--force")
}

func testWatchdog(t *testing.T, c *cluster, in *inbox, mount string) {
	watchdog := c.commandWithin(5*time.Minute, c.holdfast, "watchdog", "--data-dir", c.dir)
	log, err := os.Create(filepath.Join(t.TempDir(), "watchdog.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	watchdog.Stderr = log
	if err := watchdog.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = watchdog.Process.Kill(), watchdog.Wait() }()
	before := c.status()
	if err := unix.Kill(c.supervisor(), unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	in.await(t, "gap", string(codes.SupervisorDown))
	after := c.await("the new supervisor is up", healthy)
	for _, d := range before.Daemons {
		if now := daemonNamed(after, d.Name); now.PID != d.PID {
			t.Errorf("%s was restarted", d.Name)
		}
	}
	if err := os.WriteFile(filepath.Join(mount, "file"), []byte("text"), 0o600); err != nil {
		t.Error(err)
	}
	c.must("down", "--force")
	time.Sleep(8 * time.Second) // four of the watchdog's checks
	if text, err := os.ReadFile(log.Name()); strings.Count(string(text), "starting it") != 1 {
		t.Errorf("want no start after `down`: %v: %s", err, text)
	}
	out, err := c.command(filepath.Join(filepath.Dir(c.holdfast), "holdfastd"), "standalone", "--resume", "--data-dir", c.dir).CombinedOutput()
	if err == nil || check(c.status(), string(codes.SupervisorDown)) || !check(c.status(), string(codes.ClusterDown)) {
		t.Errorf("a stopped cluster was resumed: %v: %s", err, out)
	}
	c.must("up")
	in.await(t, "gap", string(codes.SupervisorDown)) // still only one
}

func testMissingFile(t *testing.T, c *cluster, in *inbox, mount string) {
	store := filepath.Join(c.dir, "osd.1", "block")
	if err := os.Rename(store, store+".away"); err != nil {
		t.Fatal(err)
	}
	if err := os.Link(filepath.Join(c.dir, "osd.0", "block"), store); err != nil {
		t.Fatal(err)
	}
	c.refused([]string{"another OSD"}, "osd", "restore-file", "1", "--dry-run")
	c.refused([]string{"another OSD"}, "osd", "restore-file", "1")
	if err := os.Remove(store); err != nil {
		t.Fatal(err)
	}
	st := c.await("the missing file is reported", func(st *statusapi.Status) bool { return check(st, string(codes.OSDDiskDead)) })
	if key := st.Verdict.Findings[0].Key; key != health.DataOneCopy {
		t.Errorf("the verdict has changed to %s", key)
	}
	in.await(t, "problem", string(codes.OSDDiskDead))
	earlier := len(in.received())
	if err := unix.Kill(daemonNamed(st, "osd.1").PID, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if m := in.await(t, "problem", string(codes.OSDDown)); !strings.Contains(m.Title, store) {
		t.Errorf("the message does not name the file: %+v", m)
	}
	var since time.Time
	c.await("copies have been missing for several delays", func(st *statusapi.Status) bool {
		if !check(st, string(codes.DataDegraded)) || since.IsZero() {
			since = time.Now()
		}
		return time.Since(since) > 5*time.Second
	})
	c.must("down", "--force")
	if later := in.received()[earlier:]; slices.ContainsFunc(later, func(m message) bool {
		return m.Code == string(codes.DataDegraded) || m.Code == string(codes.DaemonCrashloop) || m.Code == string(codes.DaemonDown)
	}) {
		t.Errorf("one dead OSD has caused several messages: %+v", later)
	}
	if out := c.must("up"); !strings.Contains(out, "osd.1 cannot start") || strings.Contains(out, "not all OSDs came up") {
		t.Errorf("up waited for the OSD, or does not name it:\n%s", out)
	}
	if text, err := os.ReadFile(filepath.Join(mount, "file")); string(text) != "text" {
		t.Errorf("the volume has %q: %v", text, err)
	}
}
