package kernel_test

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/release"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kernel"
	"github.com/holdfast-storage/holdfast/tests/kernel/handover"
)

// TestNodeThroughTheKernelsClients runs the node suite in a guest, against a real Ceph
// cluster on the host's side of a tap device.
func TestNodeThroughTheKernelsClients(t *testing.T) {
	if missing := kernel.Missing(); missing != "" {
		tier.Missing(t, "needs "+missing)
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit+8*time.Minute)
	defer cancel()
	l := newLab(t, ctx, release.Machine{})
	machine := &kernel.Machine{
		Init: l.build("guest", "./tests/kernel/guest", true), Memory: 1024, Network: l.network, Address: "10.99.0.2/24", Dir: l.dir,
		Modules: []string{"loop", "ext4", "xfs"},
	}
	suite := l.buildSuite("suite", "./tests/kernel/suite")

	// Select the cases in which the kernel clients behave differently from this host's clients.
	cases := "/(ext4|raw_block|grows|encrypted_volume|CephFS|shown|discarded|fenced|cut_the_node_off)"
	if tier.IsLong() {
		cases = ""
	}
	t.Run("suite", func(t *testing.T) {
		const tests = "^(TestTheKernelsClientsAreChosen|TestNodeSuite|TestReadAffinity|TestSecureMode)$"
		g, err := machine.Boot(ctx, "suite", l.argv(suite, tests+cases), l.env())
		if err != nil {
			t.Fatal(err)
		}
		l.passes(t, ctx, g)
	})
	t.Run("a crash of the machine loses nothing that was synced", func(t *testing.T) {
		g, err := machine.Boot(ctx, "before", l.argv(suite, "^TestPrepareCrash$"), l.env())
		if err != nil {
			t.Fatal(err)
		}
		for !strings.Contains(g.Output(), handover.Ready) {
			select {
			case <-g.Ended():
				t.Fatalf("the guest ended early:\n%s\n%s", g.Output(), g.Console())
			case <-ctx.Done():
				g.Stop()
				t.Fatalf("the guest does not come up:\n%s\n%s", g.Output(), g.Console())
			case <-time.After(100 * time.Millisecond):
			}
		}
		g.Stop()
		g, err = machine.Boot(ctx, "after", l.argv(suite, "^TestRecoverFromCrash$"), l.env())
		if err != nil {
			t.Fatal(err)
		}
		l.passes(t, ctx, g)
	})
	t.Run("an unencrypted network", func(t *testing.T) {
		l.turnOffEncryption(t, ctx)
		g, err := machine.Boot(ctx, "plain", l.argv(suite, "^(TestTheKernelsClientsAreChosen|TestNodeSuite)$/(fenced|cut_the_node_off)"), l.env())
		if err != nil {
			t.Fatal(err)
		}
		l.passes(t, ctx, g)
	})
}

// turnOffEncryption makes the daemons accept protocol v1, which the kernel then uses.
func (l *lab) turnOffEncryption(t *testing.T, ctx context.Context) {
	t.Helper()
	holdfast := []string{realceph.Binary(t, "holdfast"), "--data-dir", l.ceph()}
	var out []byte
	var err error
	const encrypt = "network encrypt --off --yes --allow-pause"
	for _, args := range []string{"invite --ttl 1s", encrypt, "ceph -- tell osd.0 config get ms_service_mode"} {
		if out, err = l.command(ctx, slices.Concat(holdfast, strings.Fields(args))...).CombinedOutput(); err != nil {
			t.Fatalf("holdfast %s: %v\n%s", args, err, out)
		}
	}
	if !strings.Contains(string(out), "crc") {
		t.Fatalf("osd.0 accepts %s", out)
	}
	l.handOver()
}

// TestNodesWhoseKernelKnowsOlderKeysOnly accesses a new Ceph 20 cluster from a node with a kernel older than Linux 7.0 and Ceph 16 client
// libraries. Neither the kernel nor the libraries support the cluster's key type.
func TestNodesWhoseKernelKnowsOlderKeysOnly(t *testing.T) {
	tier.Long(t) // like all tests of one release's clients on another release's cluster
	if missing := kernel.Missing(); missing != "" {
		tier.Missing(t, "needs "+missing)
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit+8*time.Minute)
	defer cancel()
	tentacle := release.With(t, 20)
	l := newLab(t, ctx, tentacle)
	// These are the steps that an administrator takes for a client that is older than the cluster. The nodes' Ceph user needs no change.
	conf, provisioner := filepath.Join(l.ceph(), "ceph.conf"), "client.hf-csi-provisioner"
	for _, argv := range [][]string{
		{"auth", "rotate", provisioner, "--key-type", "aes"},
		{"auth", "get", provisioner, "-o", filepath.Join(l.ceph(), "keys", provisioner+".keyring")},
	} {
		if out, err := l.command(ctx, append([]string{"ceph", "--conf", conf}, argv...)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", argv, err, out)
		}
	}
	l.handOver()
	machine := &kernel.Machine{
		Init: l.build("guest", "./tests/kernel/guest", true), Memory: 1024, Network: l.network, Address: "10.99.0.2/24", Dir: l.dir,
		Modules: []string{"loop", "ext4", "xfs"}, Older: true,
	}
	g, err := machine.Boot(ctx, "older",
		l.argv(l.buildSuite("suite", "./tests/kernel/suite"), "^(TestTheKernelsClientsAreChosen|TestNodeSuite)$/(ext4|grows|CephFS)"), l.env())
	if err != nil {
		t.Fatal(err)
	}
	l.passes(t, ctx, g)
}

// lab is the network, the cluster and the programs of one run.
type lab struct {
	t       *testing.T
	dir     string
	root    string // of the repository
	network *kernel.Network
	machine release.Machine // the machine that runs the cluster
}

// command runs a program in the cluster's network, with its Ceph release.
func (l *lab) command(ctx context.Context, argv ...string) *exec.Cmd {
	argv = l.machine.Argv(argv...)
	return l.network.Command(ctx, argv[0], argv[1:]...)
}

// newLab brings a cluster up in a namespace of its own.
func newLab(t *testing.T, ctx context.Context, machine release.Machine) *lab {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := scratch.Dir(t, "u")
	l := &lab{t: t, dir: dir, root: root, machine: machine}
	t.Cleanup(func() {
		if !t.Failed() {
			_ = os.RemoveAll(dir)
		}
	})
	l.network, err = kernel.NewNetwork(ctx, filepath.Base(dir), "10.99.0.1/24")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.network.Close(); err != nil {
			t.Error(err)
		}
	})
	holdfast := realceph.Binary(t, "holdfast")
	out, err := l.command(ctx, holdfast, "up", "--data-dir", l.ceph(), "--ceph-addr", l.network.Host, "--no-csi").CombinedOutput()
	t.Cleanup(func() {
		down, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if out, err := l.command(down, holdfast, "down", "--data-dir", l.ceph()).CombinedOutput(); err != nil {
			t.Errorf("holdfast down: %v\n%s", err, out)
		}
	})
	if err != nil {
		t.Fatalf("holdfast up: %v\n%s", err, out)
	}
	l.handOver()
	return l
}

func (l *lab) ceph() string { return filepath.Join(l.dir, "c") }

// build compiles a program for the guest.
func (l *lab) build(name, pkg string, static bool) string {
	l.t.Helper()
	path := filepath.Join(l.dir, name)
	l.compile(static, "build", "-tags=pacific,ceph_preview", "-o", path, pkg)
	return path
}

// buildSuite compiles the tests of a package that run in the guest.
func (l *lab) buildSuite(name, pkg string) string {
	l.t.Helper()
	path := filepath.Join(l.dir, name)
	l.compile(false, "test", "-c", "-tags=pacific,ceph_preview,umlguest", "-o", path, pkg)
	return path
}

func (l *lab) compile(static bool, argv ...string) {
	l.t.Helper()
	cmd := exec.CommandContext(l.t.Context(), "go", argv...)
	cmd.Dir, cmd.Env = l.root, os.Environ()
	if static {
		cmd.Env = append(cmd.Env, "CGO_ENABLED=0")
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		l.t.Fatalf("go %s: %v\n%s", strings.Join(argv, " "), err, out)
	}
}

// handOver writes the cluster details that the guest needs.
func (l *lab) handOver() {
	l.t.Helper()
	entry := realceph.Open(l.t, l.ceph()).Entry
	user := func(name string) handover.User {
		keyring, err := os.ReadFile(filepath.Join(l.ceph(), "keys", "client."+name+".keyring"))
		m := regexp.MustCompile(`key\s*=\s*(\S+)`).FindSubmatch(keyring)
		if err != nil || m == nil {
			l.t.Fatalf("keyring of %s: %v", name, err)
		}
		return handover.User{User: name, Key: string(m[1])}
	}
	data, err := json.Marshal(handover.Cluster{
		FSID: string(entry.ID), Monitors: entry.Monitors, Provisioner: user("hf-csi-provisioner"), Node: user("hf-csi-node"),
	})
	if err == nil {
		err = os.WriteFile(filepath.Join(l.dir, "cluster.json"), data, 0o600)
	}
	if err != nil {
		l.t.Fatal(err)
	}
}

// limit is the timeout for one guest's tests. Callers wait longer, so that they see which test hangs.
const limit = 12 * time.Minute

func (l *lab) argv(suite, run string) []string {
	return []string{suite, "-test.v", "-test.timeout=" + limit.String(), "-test.run", run}
}

func (l *lab) env() []string {
	return []string{handover.Variable + "=" + filepath.Join(l.dir, "cluster.json"), handover.Keep + "=" + l.dir}
}

// passes waits for the guest, logs its test results and fails the test unless all passed.
func (l *lab) passes(t *testing.T, ctx context.Context, g *kernel.Guest) {
	t.Helper()
	output, code, err := g.Wait(ctx)
	var verdicts []string
	for line := range strings.SplitSeq(output, "\n") {
		if strings.Contains(line, "--- ") {
			verdicts = append(verdicts, line)
		}
	}
	t.Logf("in the guest:\n%s", strings.Join(verdicts, "\n"))
	if err != nil || code != 0 || strings.Contains(output, "--- SKIP") {
		t.Fatalf("in the guest: exit code %d, %v\n%s", code, err, output)
	}
}
