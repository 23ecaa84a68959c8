package single

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// onDisks is a cluster with OSDs on disks, so that its data outlives its data directory.
type onDisks struct {
	*cluster
	links   []string
	disks   []string          // --disk LINK ...
	point   string            // where volumes are mounted, one at a time
	content map[string]string // by volume
}

func newOnDisks(t *testing.T, disks int) *onDisks {
	t.Helper()
	need(t)
	c := &onDisks{point: filepath.Join(t.TempDir(), "at"), content: map[string]string{}}
	for i := range disks {
		link, _ := loopDisk(t, fmt.Sprint("rescue", i))
		c.links, c.disks = append(c.links, link), append(c.disks, "--disk", link)
	}
	c.cluster = newCluster(t)
	return c
}

func (c *onDisks) ok(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// fill writes new content to a volume.
func (c *onDisks) fill(volume string) {
	c.t.Helper()
	c.content[volume] = strings.Repeat(rand.Text(), 1<<14)
	c.must("volume", "mount", volume, c.point)
	c.ok(os.WriteFile(filepath.Join(c.point, "file"), []byte(c.content[volume]), 0o600))
	c.must("volume", "umount", volume)
}

func (c *onDisks) requireContent() {
	c.t.Helper()
	for volume, want := range c.content {
		c.must("volume", "mount", volume, c.point)
		if got, err := os.ReadFile(filepath.Join(c.point, "file")); string(got) != want {
			c.t.Errorf("volume %s has other content: %d bytes, %v", volume, len(got), err)
		}
		c.must("volume", "umount", volume)
	}
}

// decode runs a subcommand with -o json, and decodes the output.
func (c *onDisks) decode(into any, args ...string) {
	c.t.Helper()
	cmd := c.command(c.holdfast, slices.Concat(args, []string{"-o", "json", "--data-dir", c.dir})...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err = errors.Join(err, json.Unmarshal(out, into)); err != nil {
		c.t.Fatalf("holdfast %v: %v\n%s", args, err, &stderr)
	}
}

func (c *onDisks) survey(flags ...string) (found supervisorapi.Rescue) {
	c.t.Helper()
	c.decode(&found, append([]string{"rescue", "--dry-run"}, flags...)...)
	return found
}

// rescue runs `holdfast rescue` with a longer timeout than other commands get, because a rescue reads the disks twice and then starts the
// cluster.
func (c *onDisks) rescue(token string, flags ...string) {
	c.t.Helper()
	if out, err := c.commandWithin(5*time.Minute, c.holdfast, c.rescueArgs(token, flags)...).CombinedOutput(); err != nil {
		c.t.Fatalf("rescue: %v\n%s", err, out)
	}
}

func (c *onDisks) rescueArgs(token string, flags []string) []string {
	return append([]string{"rescue", "--data-dir", c.dir, "--token", token}, flags...)
}

func states(found supervisorapi.Rescue) (list []string) {
	for _, o := range found.OSDs {
		list = append(list, o.State)
	}
	return list
}

type s3User struct {
	AccessKey string `json:"access_key"`
	SecretKey string `json:"secret_key"`
}

func (c *onDisks) s3(user s3User, args ...string) string {
	c.t.Helper()
	host := strings.TrimPrefix(c.status().S3.URL, "http://")
	out, err := c.command("s3cmd", append([]string{
		"--config=/dev/null", "--no-ssl", "--no-progress", "--region=us-east-1", "--host=" + host, "--host-bucket=" + host,
		"--access_key=" + user.AccessKey, "--secret_key=" + user.SecretKey,
	}, args...)...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("s3cmd %v: %v\n%s", args, err, out)
	}
	return string(out)
}

func TestRescueAfterTheSystemDiskDied(t *testing.T) {
	c := newOnDisks(t, 1)
	keys, letter := filepath.Join(t.TempDir(), "keys"), filepath.Join(t.TempDir(), "letter")
	c.must(append([]string{"up", "--s3"}, c.disks...)...)
	c.must("volume", "create", "files", "--type", "cephfs")
	if st := c.status(); check(st, string(codes.KeysNotExported)) {
		t.Errorf("a reminder without encrypted data: %+v", st.Checks)
	}
	c.must("volume", "create", "secret", "--size", "320MiB", "--parameter", "encrypted=true")
	snapshots := map[string]string{}
	for _, volume := range []string{"files", "secret"} {
		c.fill(volume)
		c.must("volume", "snapshot", "create", volume, volume+"-then")
		snapshots[volume+"-then"] = c.content[volume]
		c.fill(volume)
	}
	var user s3User
	c.decode(&user, "bucket", "user", "create", "ann")
	c.ok(os.WriteFile(letter, []byte("dear bucket"), 0o600))
	c.s3(user, "mb", "s3://letters")
	c.s3(user, "put", letter, "s3://letters/first")

	reminded := func(st *statusapi.Status) bool { return check(st, string(codes.KeysNotExported)) }
	c.await("the status warns of the export", func(st *statusapi.Status) bool { return reminded(st) && st.Health == health.Warn })
	c.refused([]string{"in the data directory"}, "keys", "export", filepath.Join(c.dir, "copy"))
	c.must("keys", "export", keys)
	c.refused([]string{"already exists"}, "keys", "export", keys)
	if info, err := os.Stat(keys); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key file: %v, %v", info, err)
	}
	fsid := c.await("the reminder is gone", func(st *statusapi.Status) bool { return !reminded(st) && healthy(st) }).FSID
	c.refused([]string{"is running", "nothing was changed"}, "rescue")
	elsewhere := &cluster{t: t, dir: c.dir + "2", holdfast: c.holdfast}
	elsewhere.refused([]string{"is running", "nothing was changed"}, append([]string{"rescue"}, c.disks...)...)

	c.must("down")
	c.ok(os.RemoveAll(c.dir))
	flags := append([]string{"--keys", keys}, c.disks...)
	c.refused([]string{"not a complete export"}, "rescue", "--keys", letter)
	found := c.survey(flags...)
	lost := strings.Join(c.survey(c.disks...).Lost, "\n")
	if !strings.Contains(lost, "notify add") || !strings.Contains(lost, "backup target add") {
		t.Errorf("without the keys, the targets are not listed as lost: %s", lost)
	}
	if found.FSID != fsid || !slices.Equal(states(found), []string{supervisorapi.OSDFound}) || len(found.Lost) == 0 ||
		len(found.Warnings) > 0 {
		t.Errorf("the dry run found %+v", found)
	}
	if _, err := os.Stat(c.dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the dry run left the data directory: %v", err)
	}
	c.refused([]string{"earlier cluster", "rescue --disk " + c.links[0]}, append([]string{"up"}, c.disks...)...)
	c.rescue(found.Token, flags...)

	c.await("the same cluster is healthy", func(st *statusapi.Status) bool { return healthy(st) && st.FSID == fsid && !reminded(st) })
	for snapshot, content := range snapshots {
		c.must("volume", "clone", "--from-snapshot", snapshot, "of-"+snapshot)
		c.content["of-"+snapshot] = content
	}
	c.requireContent()
	if got := c.s3(user, "get", "s3://letters/first", "-"); got != "dear bucket" {
		t.Errorf("the object has %q", got)
	}
	c.requireNewIdentities()
	if info, err := os.Stat(filepath.Join(c.dir, "mon.a")); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the rebuilt store, which has all keys: %v, %v", info, err)
	}
}

// requireNewIdentities checks that no client or MDS reuses an identity from before the rescue. That matters because the OSDs remember the
// writes of the earlier identities.
func (c *onDisks) requireNewIdentities() {
	c.t.Helper()
	var dump struct {
		Filesystems []struct {
			MDSMap struct {
				Info map[string]struct{ GID, Incarnation int64 }
			}
		}
	}
	out, err := c.command("ceph", "--conf", filepath.Join(c.dir, "ceph.conf"), "fs", "dump", "--format", "json").Output()
	if err = errors.Join(err, json.Unmarshal(out, &dump)); err != nil || len(dump.Filesystems) != 1 ||
		len(dump.Filesystems[0].MDSMap.Info) != 1 {
		c.t.Fatalf("fs dump: %v\n%s", err, out)
	}
	for _, mds := range dump.Filesystems[0].MDSMap.Info {
		if mds.GID < 1e9 || mds.Incarnation < 1e6 {
			c.t.Errorf("the counters started again: %+v", mds)
		}
	}
}

// TestRescueOfABackup restores an old copy of the data directory of a cluster with three monitors, and kills the rescue after each step.
func TestRescueOfABackup(t *testing.T) {
	tier.Long(t)
	c := newOnDisks(t, 2)
	backup := filepath.Join(t.TempDir(), "backup")
	c.must(append([]string{"up", "--mons", "3"}, c.disks...)...)
	c.must("volume", "create", "data", "--size", "320MiB")
	c.must("down")
	c.refused([]string{"does not need a rescue"}, "rescue")
	c.ok(c.command("cp", "--archive", c.dir, backup).Run())
	c.must("up")
	c.must("volume", "create", "files", "--type", "cephfs")
	c.fill("data")
	c.fill("files")
	c.must("down")
	c.ok(errors.Join(os.RemoveAll(c.dir), c.command("cp", "--archive", backup, c.dir).Run()))

	c.refused([]string{"older than the OSDs", "rescue"}, "up")
	found := c.survey()
	c.refused([]string{"nothing was changed", "--token " + found.Token}, "rescue")
	c.refused([]string{"is not the token", "nothing was changed"}, "rescue", "--token", "0123456789ab")
	c.killAtEachStep(found.Token)
	c.requireContent()
	for _, file := range []string{"cluster.json", "keys/boot", "mon.a/store.db/CURRENT", "mon.c/store.db/CURRENT"} {
		if _, err := os.Stat(filepath.Join(found.SetAside, file)); err != nil {
			t.Errorf("not set aside: %v", err)
		}
	}
	if rebuilt, _ := filepath.Glob(filepath.Join(found.SetAside, "mon.*", "holdfast-rebuilt")); len(rebuilt) > 0 {
		t.Errorf("a repeated run replaced the outdated monitors: %v", rebuilt)
	}
	c.refused([]string{found.SetAside, "--yes"}, "keys", "clean")
	c.must("keys", "clean", "--yes")
	if _, err := os.Stat(found.SetAside); err == nil {
		t.Error("the earlier keys are left")
	}
	c.fill("files")
	c.must("down")
	c.must("up")
	c.requireContent()
	c.must("down", "--wipe", "--yes")
}

// killAtEachStep kills all processes of a rescue when it reports a step, and repeats the rescue with the same token.
func (c *onDisks) killAtEachStep(token string, flags ...string) {
	c.t.Helper()
	for _, step := range []string{
		"find OSDs", "read OSDs", "set aside", "restore keys", "restore OSDs", "rebuild monitors", "monitors", "daemons", "file system",
	} {
		cmd := c.commandWithin(5*time.Minute, c.holdfast, c.rescueArgs(token, flags)...)
		progress, err := cmd.StderrPipe()
		c.ok(errors.Join(err, cmd.Start()))
		output, reached := "", false
		for lines := bufio.NewScanner(progress); !reached && lines.Scan(); {
			output, reached = output+lines.Text()+"\n", strings.HasPrefix(strings.TrimSpace(lines.Text()), step+" ")
		}
		c.killAll()
		_ = cmd.Wait()
		// On a slow machine the kill may come so late that the next run only has to start the cluster.
		if !reached && !strings.Contains(output, "OSDs up") {
			c.t.Fatalf("the rescue ended before the step %q:\n%s", step, output)
		}
	}
	c.rescue(token, flags...)
	c.rescue(token, flags...) // run it again, as if the user had not seen it finish
	c.await("the cluster is healthy", healthy)
}

// TestRescueWithoutADiskAndKeys starts the rescue from an empty directory while one disk and the keys are missing. The user supplies both
// later.
func TestRescueWithoutADiskAndKeys(t *testing.T) {
	tier.Long(t)
	c := newOnDisks(t, 2)
	keys := filepath.Join(t.TempDir(), "keys")
	c.must(append([]string{"up"}, c.disks...)...)
	c.must("volume", "create", "secret", "--size", "320MiB", "--parameter", "encrypted=true")
	c.fill("secret")
	c.must("keys", "export", keys)
	c.must("down")
	c.ok(os.RemoveAll(c.dir))

	found := c.survey(c.disks[:2]...) // a loop device is found only if it is named
	if !slices.Equal(states(found), []string{supervisorapi.OSDFound, supervisorapi.OSDMissing}) || len(found.Warnings) != 2 {
		t.Fatalf("the dry run found %+v", found)
	}
	c.refused([]string{"is not the token", "nothing was changed"}, append([]string{"rescue", "--token", found.Token}, c.disks...)...)
	c.rescue(found.Token, c.disks[:2]...)
	c.refused(nil, "volume", "mount", "secret", c.point)
	c.refused([]string{"is running", "nothing was changed"}, "rescue", "--keys", keys, "--token", found.Token)
	c.must("down")

	flags := append([]string{"--keys", keys}, c.disks...)
	if found = c.survey(flags...); found.RebuildsMonitors || len(found.Lost) > 0 || len(found.Warnings) > 0 {
		t.Fatalf("the dry run found %+v", found)
	}
	c.rescue(found.Token, flags...)
	c.await("both OSDs work", func(st *statusapi.Status) bool { return healthy(st) && st.OSDs.Up == 2 })
	c.requireContent()
}

// TestRescueOfOSDsInFiles rescues a cluster with file-backed OSDs that has lost only its monitor.
func TestRescueOfOSDsInFiles(t *testing.T) {
	tier.Long(t)
	c := newOnDisks(t, 0)
	c.must("up", "--osds", "1", "--osd-size", "1GiB", "--no-csi")
	c.put("kept", "in a file")
	c.must("down")
	c.ok(os.RemoveAll(filepath.Join(c.dir, "mon.a")))
	c.refused([]string{"parts of the cluster are missing", "rescue"}, "up")
	c.rescue(c.survey().Token)
	if got := c.get("kept"); got != "in a file" {
		t.Errorf("read %q", got)
	}
}

// TestRescueOfOneMonitorOfThree checks that the rescue keeps the data that only the monitors store.
func TestRescueOfOneMonitorOfThree(t *testing.T) {
	tier.Long(t)
	c := newOnDisks(t, 0)
	ceph := func(args ...string) string {
		out, err := c.command("ceph", append([]string{"--conf", filepath.Join(c.dir, "ceph.conf")}, args...)...).Output()
		c.ok(err)
		return string(out)
	}
	c.must("up", "--mons", "3", "--osds", "1", "--osd-size", "1GiB", "--no-csi")
	ceph("config-key", "set", "mine", "kept")
	c.must("down")
	lost := filepath.Join(c.dir, "mon.a")
	c.ok(c.command("mount", "--types", "tmpfs", "none", lost).Run())
	c.refused([]string{"is a mount point"}, "rescue", "--dry-run")
	c.ok(errors.Join(c.command("umount", lost).Run(), os.RemoveAll(filepath.Join(lost, "store.db"))))
	found := c.survey()
	if found.RebuildsMonitors || len(found.Lost) > 0 {
		t.Errorf("the dry run found %+v", found)
	}
	c.rescue(found.Token)
	c.await("the cluster is healthy", healthy)
	if got, quorum := ceph("config-key", "get", "mine"), ceph("mon", "stat"); got != "kept" || !strings.Contains(quorum, "a,b,c") {
		t.Errorf("the value is %q, the monitors are %s", got, quorum)
	}
}

func TestRescueOfAnEmptyDirectoryIsKilled(t *testing.T) {
	tier.Long(t)
	c := newOnDisks(t, 1)
	c.must(append([]string{"up"}, c.disks...)...)
	c.must("volume", "create", "files", "--type", "cephfs")
	c.fill("files")
	c.killAll() // the system disk dies while the cluster runs
	c.ok(os.RemoveAll(c.dir))
	c.killAtEachStep(c.survey(c.disks...).Token, c.disks...)
	c.requireContent()
}
