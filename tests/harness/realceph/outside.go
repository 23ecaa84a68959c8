package realceph

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// Own starts a dedicated cluster in dir, which the test may break, and removes it when the test finishes. The cluster has no agent unless
// args enable one.
func Own(t testing.TB, dir string, args ...string) Cluster {
	t.Helper()
	tier.NeedRoot(t)
	holdfast := Binary(t, "holdfast")
	down := func() error {
		_, err := run(holdfast, "down", "--data-dir", dir, "--wipe", "--yes", "--force")
		return err
	}
	_ = down()
	if _, err := run(holdfast, append([]string{"up", "--data-dir", dir, "--agent=false"}, args...)...); err != nil {
		_ = down() // some daemons may still be running
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			kept := scratch.Failed(t.Name())
			t.Logf("the daemons' logs are kept in %s (error: %v)", kept, scratch.KeepLogs(kept, dir))
		}
		if err := down(); err != nil {
			t.Error(err)
		}
	})
	return Open(t, dir)
}

// Parameters are the StorageClass parameters of a driver ("rbd", "cephfs").
func (c Cluster) Parameters(t testing.TB, driver string) map[string]string {
	t.Helper()
	var parameters map[string]string
	c.read(t, driver+"-params.yaml", &parameters)
	return parameters
}

// Secrets returns the secrets under csi-sanity's names, such as CreateVolumeSecret.
func (c Cluster) Secrets(t testing.TB) map[string]map[string]string {
	t.Helper()
	var secrets map[string]map[string]string
	c.read(t, "secrets.yaml", &secrets)
	return secrets
}

func (c Cluster) read(t testing.TB, name string, into any) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(c.Dir, "csi", name))
	if err == nil {
		err = yaml.Unmarshal(data, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Tool runs one of Ceph's own programs (ceph, rados, rbd) as the administrator.
func (c Cluster) Tool(t testing.TB, argv ...string) string {
	t.Helper()
	out, err := c.TryTool(argv...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TryTool is like Tool but returns the error.
func (c Cluster) TryTool(argv ...string) (string, error) {
	return run(argv[0], append([]string{"--conf", filepath.Join(c.Dir, "ceph.conf")}, argv[1:]...)...)
}

// Release returns the major version of the installed Ceph, which created the cluster.
func Release(t testing.TB) int {
	t.Helper()
	installed, err := config.Installed(context.Background(), command.System{})
	if err != nil {
		t.Fatal(err)
	}
	return installed.Major
}

// Commands runs several commands, one per line, in a single `ceph` process, because starting the process costs more than most commands.
func (c Cluster) Commands(t testing.TB, lines ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "ceph", "--conf", filepath.Join(c.Dir, "ceph.conf"))
	cmd.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	out, err := cmd.CombinedOutput()
	if err != nil || strings.Contains("\n"+string(out), "\nError ") { // ceph exits with 0 even if a command fails
		t.Fatalf("ceph: %v\n%s", err, out)
	}
}

// limit is the timeout for a program, so that a hang fails its own test instead of timing out the whole run.
const limit = 5 * time.Minute

// run runs a program and returns its standard output.
func run(name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.WaitDelay = 10 * time.Second // for children that keep its output open
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if ctx.Err() != nil {
		err = fmt.Errorf("no end after %v: %w", limit, err)
	}
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s", filepath.Base(name), strings.Join(args, " "), err, stderr.String())
	}
	return stdout.String(), err
}

// imageObjects are the name prefixes of the objects that librbd stores for each image.
var imageObjects = []string{"rbd_id.", "rbd_header.", "rbd_data.", "rbd_object_map.", "journal"}

// Left uses Ceph's own tools to list the remains of volumes: images (even those that cannot be opened), their objects, the trash,
// subvolumes and records.
func (c Cluster) Left(t testing.TB) []string {
	t.Helper()
	var left []string
	add := func(what string, names ...string) {
		for _, name := range names {
			left = append(left, what+" "+name)
		}
	}
	add("image", strings.Fields(c.Tool(t, "rbd", "ls", "rbd"))...)
	add("trash", strings.Fields(c.Tool(t, "rbd", "trash", "ls", "--all", "rbd"))...)
	for object := range strings.FieldsSeq(c.Tool(t, "rados", "-p", "rbd", "ls", "--all")) {
		if slices.ContainsFunc(imageObjects, func(prefix string) bool { return strings.HasPrefix(object, prefix) }) {
			add("object", object)
		}
	}
	add("record", strings.Fields(OfVolumes(c.Tool(t, "rados", "-p", ".holdfast", "ls", "--all")))...)
	var subvolumes []struct{ Name string }
	list, err := c.TryTool("ceph", "fs", "subvolume", "ls", "cephfs", "--group_name", "csi", "-f", "json")
	if err == nil { // the group is created with the first subvolume
		err = json.Unmarshal([]byte(list), &subvolumes)
		for _, s := range subvolumes {
			add("subvolume", s.Name)
		}
	}
	if err != nil && !strings.Contains(err.Error(), "ENOENT") {
		t.Fatal(err)
	}
	return left
}

var supervisorObject = regexp.MustCompile(`(?m)^(probe\tlast-write|settings\t[0-9a-f]{32})\n`)

// OfVolumes removes the supervisor's write probe and its copy of the settings from the output of `rados ls --all`.
func OfVolumes(listing string) string { return supervisorObject.ReplaceAllString(listing, "") }
