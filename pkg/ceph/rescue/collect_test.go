package rescue_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestMonitorsComeBackFromWhatOSDsKnow deletes the store of a cluster's only monitor. The cluster has two OSDs, and the test treats each
// OSD as if it were on a separate node.
func TestMonitorsComeBackFromWhatOSDsKnow(t *testing.T) {
	tier.System(t)
	ceph := realceph.Own(t, scratch.Dir(t, "rescue"), "--osds", "2", "--osd-size", "6GiB")
	home := config.Paths{Dir: ceph.Dir}
	content := filepath.Join(t.TempDir(), "content")
	must(t, os.WriteFile(content, []byte("kept"), 0o600))
	ceph.Tool(t, "rados", "--pool", "rbd", "put", "object", content)
	ceph.Tool(t, "ceph", "osd", "pool", "create", "byhand", "8")
	holdfast(t, "down", ceph.Dir)
	keyring := withoutOSDs(t, home)
	monitor := config.Ref{Kind: config.Mon, ID: "a"}
	must(t, os.RemoveAll(home.Data(monitor)))

	as := certificate(t)
	var nodes []rescue.Node
	var at []string
	for i, osd := range []string{"osd.0", "osd.1"} {
		paths := config.Paths{Dir: filepath.Join(t.TempDir(), "node")}
		must(t, os.MkdirAll(paths.Keys(), 0o750))
		if i == 0 { // the other node has lost its directories
			key, err := os.ReadFile(home.Keyring(osd))
			must(t, err)
			must(t, os.WriteFile(paths.Keyring(osd), key, 0o600))
		}
		list := []rescue.OSD{{Disk: osd, Device: filepath.Join(ceph.Dir, osd, "block")}}
		if i == 1 {
			list = append(list, rescue.OSD{Disk: "closed"})
		}
		nodes = append(nodes, rescue.Node{
			FSID: home.FSID(), Paths: paths, Runner: command.System{}, Certs: as, Wishes: daemon.Wishes{Dir: t.TempDir()},
			OSDs: func(context.Context) ([]rescue.OSD, error) { return list, nil },
		})
		at = append(at, serve(t, &nodes[i], as))
	}
	first, last := rescue.Dial(at[0], as), rescue.Dial(at[1], as)
	if done, err := first.Collect(t.Context(), rescue.Collection{Name: "c1"}); err != nil || !slices.Equal(done.OSDs, []int{0}) ||
		done.Left != nil {
		t.Fatalf("%+v, %v", done, err)
	}
	for range 2 { // the operator was killed
		done, err := last.Collect(t.Context(), rescue.Collection{Name: "c1", From: at[0]})
		if err != nil || !slices.Equal(done.OSDs, []int{1}) || len(done.Left) != 1 ||
			!strings.Contains(done.Left[0], "disk closed: the OSD is encrypted") {
			t.Fatalf("%+v, %v", done, err)
		}
	}
	for range 2 {
		created, err := last.Rebuild(t.Context(), rescue.Rebuild{Name: "c1", Monitor: "a", Keyring: keyring})
		if err != nil || created.Wrong != "" || created.Rebuilt != "c1" || !slices.Equal(created.Members, []string{"a"}) {
			t.Fatalf("%+v, %v", created, err)
		}
	}
	report, err := last.Report(t.Context())
	if err != nil || len(report.Stores) != 1 || report.Stores[0].Rebuilt != "c1" || report.Identity || report.OSDs != 2 ||
		!slices.Equal(report.Closed, []string{"closed"}) {
		t.Errorf("%+v, %v", report, err)
	}
	must(t, os.RemoveAll(nodes[0].Paths.Data(config.OSDRef(0))))
	for _, c := range []*rescue.Client{first, last} {
		must(t, c.Settle(t.Context()))
		must(t, c.Forget(t.Context()))
	}
	for i := range nodes { // agents start the OSDs that have run on their nodes
		_, err := os.Stat(filepath.Join(nodes[i].Paths.Data(config.OSDRef(i)), "ready"))
		must(t, err)
	}

	// The cluster continues with the rebuilt store and the new key.
	must(t, os.CopyFS(home.Data(monitor), os.DirFS(nodes[1].Paths.Data(monitor))))
	key, err := os.ReadFile(nodes[1].Paths.Keyring("osd.1"))
	must(t, err)
	must(t, os.WriteFile(home.Keyring("osd.1"), key, 0o600))
	_, err = command.System{}.Run(t.Context(), daemon.InjectMapCommand(home.Conf(), monitor, home.MonMap()))
	must(t, err)
	for _, r := range []config.Ref{monitor, config.OSDRef(0), config.OSDRef(1)} {
		start(t, config.Config{Paths: home}.Command(r))
	}
	if text := ceph.Tool(t, "ceph", "osd", "pool", "ls"); !strings.Contains(text, "byhand") {
		t.Errorf("pools: %s", text)
	}
	deadline := time.Now().Add(3 * time.Minute)
	for { // the OSDs have just started, and a client waits only 15 seconds
		text, err := ceph.TryTool("rados", "--pool", "rbd", "get", "object", "-")
		if err == nil && text == "kept" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the object has %q, %v", text, err)
		}
	}
}

// withoutOSDs returns the cluster keys that Kubernetes stores. OSDs keep their own keys.
func withoutOSDs(t *testing.T, home config.Paths) []byte {
	t.Helper()
	boot, err := os.ReadFile(home.BootKeyring())
	must(t, err)
	entities := config.Entities(nil)
	for i := range entities {
		entities[i].Key, err = config.ParseKeyring(boot, entities[i].Name)
		must(t, err)
	}
	return config.EncodeKeyring(entities...)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func holdfast(t *testing.T, verb, dir string) {
	t.Helper()
	_, err := command.System{}.Run(t.Context(), command.Cmd{Name: realceph.Binary(t, "holdfast"), Args: []string{verb, "--data-dir", dir}})
	must(t, err)
}

// start runs a daemon until the test ends.
func start(t *testing.T, daemon command.Cmd) {
	t.Helper()
	process, err := command.Start(daemon, nil)
	must(t, err)
	t.Cleanup(func() {
		_ = process.Kill()
		_, _ = process.Wait()
	})
}

func certificate(t *testing.T) *pki.Store {
	t.Helper()
	ca, err := pki.NewCA("test", time.Now())
	must(t, err)
	pair, err := ca.Issue(pki.Identity{Role: rescue.Role, Name: "rescue"}, time.Now(), pki.Life)
	must(t, err)
	store, err := pki.Hold(ca.Cert, pair)
	must(t, err)
	return store
}

// serve serves a node's rescue API until the test ends, and returns its address.
func serve(t *testing.T, n *rescue.Node, as *pki.Store) string {
	t.Helper()
	port, err := as.Listen(t.Context(), "127.0.0.1:0", map[pki.Protocol][]pki.Role{rescue.Protocol: {rescue.Role}})
	must(t, err)
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error, 1)
	go func() { done <- jsonrpc.Serve(ctx, port.For(rescue.Protocol), n.Handler()) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		_ = port.Close()
	})
	return port.Addr().String()
}
