package daemon_test

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// patience is the timeout for the monitors to form a quorum. It is generous even for a busy machine.
const patience = 2 * time.Minute

// TestMonitorsInContainersOfTheirOwnFormAQuorum gives each monitor an advertised address that differs from the one it listens on, as a
// Service does. In a container network that address is translated; here it is an additional loopback address.
func TestMonitorsInContainersOfTheirOwnFormAQuorum(t *testing.T) {
	tier.System(t)
	dir := t.TempDir()
	cluster := newCluster("127.78.21.")
	keyring := newKeyring(t, dir)
	containers, stops := map[string]daemon.Container{}, map[string]func(){}
	for _, m := range cluster.Monitors {
		c := daemon.Container{
			Ref: config.Ref{Kind: config.Mon, ID: m.ID}, Address: m.Address, Dir: filepath.Join(dir, m.ID), Keyring: keyring, Cluster: cluster,
			Runner: command.System{},
		}
		containers[m.ID] = c
		if err := os.MkdirAll(store(c), 0o755); err != nil { // as kubelet creates it
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(store(c), "half"), nil, 0o600); err != nil { // left by an interrupted mkfs
			t.Fatal(err)
		}
		stops[m.ID] = start(t, c)
	}
	for _, c := range containers {
		awaitReady(t, c)
		if info, err := os.Stat(store(c)); err != nil || info.Mode().Perm() != 0o700 {
			t.Errorf("other users can read the store: %v, %v", info, err)
		}
	}
	joinLater(t, containers["a"], "127.78.21.4")
	// A replacement pod has only the store.
	c := containers["b"]
	stops["b"]()
	entries, err := os.ReadDir(c.Dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if path := filepath.Join(c.Dir, entry.Name()); path != store(c) {
			if err := os.RemoveAll(path); err != nil {
				t.Fatal(err)
			}
		}
	}
	c.Cluster.Formed = true
	start(t, c)
	awaitReady(t, c)
	c.Dir = t.TempDir() // the node has lost the store
	if _, err := c.Prepare(t.Context()); !errors.Is(err, fault.Precondition) {
		t.Errorf("a store was made anew for a cluster that there is: %v", err)
	}
	c.Cluster.Blank = []string{"b"}
	if _, err := c.Prepare(t.Context()); err != nil {
		t.Errorf("although the others have a quorum: %v", err)
	}
}

// newCluster returns a cluster of three monitors whose addresses start with network.
func newCluster(network string) daemon.Cluster {
	cluster := daemon.Cluster{FSID: uuid.NewV4().String()}
	for i, id := range []string{"a", "b", "c"} {
		cluster.Monitors = append(cluster.Monitors, daemon.Monitor{ID: id, Address: network + strconv.Itoa(i+1)})
	}
	return cluster
}

// newKeyring writes the keys of a new cluster to a file.
func newKeyring(t *testing.T, dir string) string {
	t.Helper()
	version, err := config.Installed(t.Context(), command.System{})
	if err != nil {
		t.Fatal(err)
	}
	entities := config.Entities(nil)
	for i := range entities {
		if entities[i].Key, err = config.NewKey(rand.Reader, time.Now(), entities[i].KeyType(version)); err != nil {
			t.Fatal(err)
		}
	}
	keyring := filepath.Join(dir, "keyring")
	if err := os.WriteFile(keyring, config.EncodeKeyring(entities...), 0o600); err != nil {
		t.Fatal(err)
	}
	return keyring
}

// joinLater starts a fourth monitor without announcing it to the others.
func joinLater(t *testing.T, first daemon.Container, address string) {
	t.Helper()
	c := first
	c.Ref.ID, c.Address, c.Restored, c.Dir = "d", address, "", filepath.Join(filepath.Dir(first.Dir), "d")
	c.Cluster.Monitors = append(slices.Clone(first.Cluster.Monitors), daemon.Monitor{
		ID: c.Ref.ID, Address: c.Address, Later: true, Joins: true,
	})
	c.Cluster.Formed, c.Cluster.Blank = true, []string{c.Ref.ID}
	if err := os.MkdirAll(store(c), 0o750); err != nil {
		t.Fatal(err)
	}
	start(t, c)
	awaitReady(t, c)
	response, err := daemon.Ask(t.Context(), config.Paths{Dir: first.Dir}.AdminSocket(first.Ref), "mon_status")
	if err != nil || !strings.Contains(string(response), c.Address+":3300") || !strings.Contains(string(response), c.Address+":6789") {
		t.Errorf("the monitor map lacks an address of the new monitor: %s, %v", response, err)
	}
	if err := daemon.Refresh(config.Paths{Dir: first.Dir},
		daemon.Cluster{FSID: first.Cluster.FSID, Monitors: []daemon.Monitor{{ID: "d", Address: c.Address}}}); err != nil {
		t.Fatal(err)
	}
	if hosts, err := (config.Paths{Dir: first.Dir}).MonHost(); err != nil || hosts != "[v2:"+address+":3300,v1:"+address+":6789]" {
		t.Errorf("people beside %s reach the monitors at %s, %v", first.Ref.Name(), hosts, err)
	}
}

func store(c daemon.Container) string { return config.Paths{Dir: c.Dir}.Data(c.Ref) }

// start runs a daemon until the test ends, or until it is stopped.
func start(t *testing.T, c daemon.Container) (stop func()) {
	t.Helper()
	var cmd command.Cmd
	for range 2 { // as after a container restart
		var err error
		if cmd, err = c.Prepare(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	log, err := os.Create(c.Dir + ".log")
	if err != nil {
		t.Fatal(err)
	}
	process, err := command.Start(cmd, log)
	if err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		_ = process.Kill()
		_, _ = process.Wait()
		if output, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("%s:\n%s", c.Ref.Name(), output[max(0, len(output)-4000):])
		}
		log.Close()
	})
	t.Cleanup(stop)
	return stop
}

func awaitReady(t *testing.T, c daemon.Container) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	paths := config.Paths{Dir: c.Dir}
	for {
		err := daemon.Ready(ctx, paths, c.Ref)
		if err == nil {
			break
		}
		if !errors.Is(err, fault.Unavailable) || ctx.Err() != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
	if err := daemon.Live(ctx, paths, c.Ref); err != nil {
		t.Error(err)
	}
}

func TestAClustersFileIsChecked(t *testing.T) {
	for text, message := range map[string]string{
		`{"fsid":"f","monitors":[{"id":"a","address":"10.0.0.1"}]}`: "",
		`{"fsid":"f","monitors":[{"id":"a","address":"mon-a"}]}`:    `"mon-a", which is not an IP address`,
		`{"fsid":"f"}`: "no monitors",
		`fsid`:         "invalid character",
	} {
		_, err := daemon.ParseCluster([]byte(text))
		if message == "" && err != nil || message != "" && (!errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), message)) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
