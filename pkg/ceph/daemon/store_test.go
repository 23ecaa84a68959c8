package daemon_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestAMonitorGoesOnWithoutTheOthers simulates the loss of two of three monitors. The surviving monitor gets a new address, as it would in
// a new Kubernetes cluster.
func TestAMonitorGoesOnWithoutTheOthers(t *testing.T) {
	tier.System(t)
	dir := t.TempDir()
	cluster, keyring := newCluster("127.78.23."), newKeyring(t, dir)
	containers := map[string]daemon.Container{}
	var stops []func()
	for _, m := range cluster.Monitors {
		c := daemon.Container{
			Ref: config.Ref{Kind: config.Mon, ID: m.ID}, Address: m.Address, Dir: filepath.Join(dir, m.ID), Keyring: keyring, Cluster: cluster,
			Runner: command.System{},
		}
		containers[m.ID] = c
		stops = append(stops, start(t, c))
	}
	for _, c := range containers {
		awaitReady(t, c)
		awaitFirstMap(t, c)
	}
	examine := func(id string) (daemon.Store, error) {
		c := containers[id]
		return daemon.Examine(t.Context(), c.Runner, config.Paths{Dir: c.Dir}, c.Ref)
	}
	if _, err := examine("a"); !errors.Is(err, fault.Busy) {
		t.Errorf("the store of a monitor that runs: %v", err)
	}
	for _, stop := range stops {
		stop()
	}
	damage(t, store(containers["a"]))
	if err := os.RemoveAll(filepath.Join(store(containers["b"]), "store.db")); err != nil {
		t.Fatal(err)
	}
	for id, wrong := range map[string]string{"a": "damaged", "b": "no store", "c": ""} {
		s, err := examine(id)
		if err != nil || !strings.Contains(s.Wrong, wrong) || (s.Wrong == "") != (wrong == "") {
			t.Errorf("mon.%s: %+v, %v, want %q", id, s, err, wrong)
		}
		if wrong == "" && (s.Version == 0 || !slices.Equal(s.Members, []string{"a", "b", "c"})) {
			t.Errorf("mon.%s: %+v", id, s)
		}
	}

	c := containers["c"]
	t.Run("a whole store is not called damaged on a node that lacks space or memory", func(t *testing.T) { testShortage(t, c) })
	c.Address = "127.78.23.9"
	c.Cluster = daemon.Cluster{FSID: cluster.FSID, Formed: true, Monitors: []daemon.Monitor{{ID: "c", Address: c.Address, Restored: "r1"}}}
	if _, err := c.Prepare(t.Context()); !errors.Is(err, fault.Unavailable) {
		t.Errorf("a pod that does not know of the restore: %v", err)
	}
	c.Restored = "r1"
	stop := start(t, c)
	awaitReady(t, c)
	joinLater(t, c, "127.78.23.4")
	stop()
	start(t, c) // a second start must not forget the new monitor
	awaitReady(t, c)
	response, err := daemon.Ask(t.Context(), config.Paths{Dir: c.Dir}.AdminSocket(c.Ref), "mon_status")
	if err != nil || !strings.Contains(string(response), "127.78.23.4:3300") {
		t.Errorf("after its second start: %s, %v", response, err)
	}
}

// TestAMonitorWhoseKeysAreLostGetsNewOnes builds a new monitor from the old store and checks that the data survives.
func TestAMonitorWhoseKeysAreLostGetsNewOnes(t *testing.T) {
	tier.System(t)
	dir, again := t.TempDir(), t.TempDir()
	cluster := newCluster("127.78.25.")
	cluster.Monitors = cluster.Monitors[:1]
	c := daemon.Container{
		Ref: config.Ref{Kind: config.Mon, ID: "a"}, Address: cluster.Monitors[0].Address, Dir: filepath.Join(dir, "a"),
		Keyring: newKeyring(t, dir), Cluster: cluster, Runner: command.System{},
	}
	ceph := func(c daemon.Container, args ...string) string {
		t.Helper()
		result, err := c.Runner.Run(t.Context(), command.Cmd{
			Name: "ceph", Args: append([]string{
				"--conf", config.Paths{Dir: c.Dir}.Conf(), "--keyring", c.Keyring, "--connect-timeout", "60",
			}, args...),
		})
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(result.Stdout))
	}
	stop := start(t, c)
	awaitReady(t, c)
	ceph(c, "config-key", "set", "known", "before")
	stop()

	version, err := config.Installed(t.Context(), c.Runner)
	if err != nil {
		t.Fatal(err)
	}
	next := c
	next.Keyring, next.Ref.ID, next.Restored = newKeyring(t, again), "b", "r1"
	keyring, err := os.ReadFile(next.Keyring)
	if err != nil {
		t.Fatal(err)
	}
	next.Cluster.Formed, next.Cluster.Monitors = true, []daemon.Monitor{{ID: "b", Address: c.Address, Restored: "r1"}}
	paths := config.Paths{Dir: c.Dir}
	if err := daemon.Rebuild(t.Context(), c.Runner, daemon.Database{
		Name: "r1", Dir: paths.Data(c.Ref), Scratch: filepath.Join(c.Dir, "work"), Keyring: keyring, FSID: cluster.FSID, Ceph: version,
		Paths: paths, Monitor: next.Ref,
	}); err != nil {
		t.Fatal(err)
	}
	if _, err := next.Prepare(t.Context()); !errors.Is(err, fault.Precondition) {
		t.Errorf("a store without its mark: %v", err)
	}
	if err := daemon.Mark(paths, next.Ref); err != nil {
		t.Fatal(err)
	}
	start(t, next)
	awaitReady(t, next)
	if known := ceph(next, "config-key", "get", "known"); known != "before" {
		t.Errorf("it knows %q", known)
	}
}

// damage writes over the middle of the largest file of a monitor's store.
func damage(t *testing.T, data string) {
	t.Helper()
	if _, err := (command.System{}).Run(t.Context(), command.Cmd{
		Name: "ceph-kvstore-tool", Args: []string{"rocksdb", filepath.Join(data, "store.db"), "compact"},
	}); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(data, "store.db", "*.sst"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no files: %v", err)
	}
	size := func(path string) int64 {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		return info.Size()
	}
	largest := slices.MaxFunc(files, func(a, b string) int { return int(size(a) - size(b)) })
	file, err := os.OpenFile(largest, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := file.WriteAt([]byte(strings.Repeat("?", 8192)), size(largest)/3); err != nil {
		t.Fatal(err)
	}
}
