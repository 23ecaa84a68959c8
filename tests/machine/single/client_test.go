package single

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const serverAddress, clientAddress = "10.213.9.1", "10.213.9.2"

// site is a cluster and the network of its clients: two network namespaces, connected by a cable.
type site struct {
	*cluster

	clientNetwork string
	files         string // the directory for client files and mount points
}

func newSite(t *testing.T, flags ...string) site {
	t.Helper()
	need(t)
	s := site{files: t.TempDir(), clientNetwork: fmt.Sprint("hf-client-", os.Getpid())}
	outside, network := &cluster{t: t}, fmt.Sprint("hf-server-", os.Getpid())
	for _, name := range []string{network, s.clientNetwork} {
		outside.ip("netns", "add", name)
		t.Cleanup(func() { outside.ip("netns", "delete", name) })
	}
	outside.ip("link", "add", "eth0", "netns", network, "type", "veth", "peer", "name", "eth0", "netns", s.clientNetwork)
	for name, address := range map[string]string{network: serverAddress, s.clientNetwork: clientAddress} {
		outside.ip("-n", name, "address", "add", address+"/24", "dev", "eth0")
		outside.ip("-n", name, "link", "set", "lo", "up")
		outside.ip("-n", name, "link", "set", "eth0", "up")
	}
	s.cluster = newCluster(t)
	s.network = network
	s.must(append([]string{"up", "--osds", "1", "--osd-size", "2GiB", "--ceph-addr", serverAddress}, flags...)...)
	return s
}

// export returns the path of a client's file.
func (s site) export(name string) string {
	s.t.Helper()
	file := filepath.Join(s.files, name+".json")
	s.must("client", "export", name, "--file", file, "--overwrite")
	return file
}

// client is a machine that has imported a file.
type client struct {
	*cluster

	mounts string
}

// machine imports a file on a new machine. All machines have the same host name.
func (s site) machine(name, file string) client {
	s.t.Helper()
	c := client{newCluster(s.t), filepath.Join(s.files, name)}
	c.network = s.clientNetwork
	c.must("client", "import", file)
	return c
}

func (c client) nodeName() string {
	c.t.Helper()
	var state struct {
		Name string `json:"node_name"`
	}
	data, _ := os.ReadFile(config.StateFile(c.dir))
	if err := json.Unmarshal(data, &state); err != nil {
		c.t.Fatal(err)
	}
	return state.Name
}

func (c client) file(volume string) string { return filepath.Join(c.mounts, volume, "file") }

func (c client) mount(volume string) {
	c.t.Helper()
	c.must("volume", "mount", volume, filepath.Dir(c.file(volume)))
}

// create creates and mounts a volume with one file, which contains the volume's name.
func (c client) create(volume string, flags ...string) {
	c.t.Helper()
	c.must(append([]string{"volume", "create", volume, "--size", "320MiB"}, flags...)...)
	c.mount(volume)
	if err := durable.WriteFile(c.file(volume), []byte(volume), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

func (c client) requireContent(volume, want string) {
	c.t.Helper()
	if got, err := os.ReadFile(c.file(volume)); string(got) != want {
		c.t.Errorf("volume %s contains %q, want %q: %v", volume, got, want, err)
	}
}

// checkRollback rolls a CephFS volume back with the client's limited keys, which cannot read the snapshot of a deleted file.
func (c client) checkRollback(volume string) {
	c.t.Helper()
	link, deleted := c.file(volume)+"-link", c.file(volume)+"-deleted"
	if err := errors.Join(os.Link(c.file(volume), link), os.WriteFile(deleted, nil, 0o600)); err != nil {
		c.t.Fatal(err)
	}
	c.must("volume", "snapshot", "create", volume, "linked")
	os.Remove(deleted)
	c.must("volume", "umount", volume)
	rollback := []string{"volume", "rollback", volume, "--to", "linked"}
	token := regexp.MustCompile(`--token (\S+)`).FindStringSubmatch(c.must(append(rollback, "--dry-run")...))[1]
	c.t.Log(c.must(append(rollback, "--token", token)...))
	c.mount(volume)
	one, _ := os.Stat(c.file(volume))
	other, _ := os.Stat(link)
	if _, err := os.Stat(deleted); err != nil || !os.SameFile(one, other) {
		c.t.Errorf("the rollback has lost a hard link or a file: %v", err)
	}
}

func (c client) requireUnwritable(volume string) {
	c.t.Helper()
	if durable.WriteFile(c.file(volume), []byte("late"), 0o600) == nil {
		c.t.Errorf("volume %s accepted a write", volume)
	}
}

func (c *cluster) requireVolumes(want ...string) {
	c.t.Helper()
	got := strings.Fields(c.must("volume", "list", "-o", "name"))
	slices.Sort(got)
	if !slices.Equal(got, want) {
		c.t.Errorf("%s lists the volumes %v, want %v", c.dir, got, want)
	}
}

func (c *cluster) requireNoOrphans() {
	c.t.Helper()
	if out := c.must("volume", "orphans", "-o", "json"); strings.TrimSpace(out) != "[]" { // an incomplete search prints a warning
		c.t.Errorf("the search for orphans in %s printed:\n%s", c.dir, out)
	}
}

func TestClient(t *testing.T) {
	s := newSite(t)
	s.must("volume", "create", "rbd", "--size", "32MiB")
	s.must("volume", "create", "private", "--type", "cephfs", "--size", "32MiB")
	file := s.export("laptop")
	c := s.machine("laptop", file)
	kinds := []string{"cephfs", "rbd"}
	for _, kind := range kinds {
		c.create(kind, "--type", kind)
		c.must("volume", "snapshot", "create", kind, kind)
	}
	s.await("the MDS journals before it replies to the client's ceph-fuse", func(*statusapi.Status) bool {
		return strings.TrimSpace(s.tool(t, "", "ceph", "config", "get", "mds", "mds_early_reply")) == "false"
	})
	c.checkRollback("cephfs")
	c.requireVolumes(kinds...)
	s.requireVolumes("private", "rbd")
	c.requireNoOrphans()
	s.requireNoOrphans()
	st := c.await("the client is healthy", healthy)
	if st.Client != "laptop" || st.Verdict.Findings[0].Key != health.DataUnknown || st.Verdict.Writes != "work" {
		t.Errorf("the client %q reports %+v", st.Client, st.Verdict)
	}
	s.requireLimitedKeys(file)
	c.refused([]string{"cluster's machine"}, "pool", "list")
	c.refused([]string{"belongs to client laptop"}, "rescue", "--dry-run")
	s.refused([]string{"contains a cluster"}, "client", "import", file)
	if out := s.must("client", "list") + s.must("down", "--wipe", "--dry-run"); !strings.Contains(out, clientAddress) ||
		!strings.Contains(out, "its clients (laptop)") {
		t.Errorf("the cluster does not report its client:\n%s", out)
	}

	t.Log("a revocation is interrupted after it has removed the keys")
	for _, role := range []string{"provisioner", "node"} {
		if out, err := s.as("admin", "ceph", "auth", "rm", "client.hf-client.laptop."+role); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	s.requireRevoked(clientAddress)
	if _, err := supervisorapi.NewClient(s.dir).RevokeClient(t.Context(), "labtop"); err == nil || !strings.Contains(err.Error(), "labtop") {
		t.Errorf("the revocation of a mistyped name: %v", err)
	}
	s.must("client", "revoke", "laptop", "--yes")
	s.requireRevoked()
	for _, kind := range kinds {
		c.requireUnwritable(kind)
	}
	c.await("the client reports the revocation", func(st *statusapi.Status) bool { return strings.Contains(st.Verdict.Next, "revoked") })
	c.refused(nil, "volume", "create", "late", "--size", "32MiB")
	c.must("down", "--force")
	c.refused([]string{"nothing was imported", "revoked"}, "client", "import", file)
	c.must("client", "import", s.export("laptop"))
	for _, kind := range kinds {
		c.requireContent(kind, kind)
	}
}

// requireRevoked checks that the only client has no keys, and is listed with the machines that can still write.
func (s site) requireRevoked(machines ...string) {
	s.t.Helper()
	var list []statusapi.ClientInfo
	data, err := s.command(s.holdfast, "client", "list", "-o", "json", "--data-dir", s.dir).Output()
	if err := errors.Join(err, json.Unmarshal(data, &list)); err != nil {
		s.t.Fatal(err)
	}
	if len(list) != 1 || !list[0].Revoked || !slices.Equal(list[0].Machines, machines) {
		s.t.Errorf("the clients are %+v, want a revoked one that is connected from %v", list, machines)
	}
	if out := s.must("client", "list"); strings.Contains(out, "partly revoked") != (len(machines) > 0) {
		s.t.Errorf("the state is wrong for a client that is connected from %v:\n%s", machines, out)
	}
}

// requireLimitedKeys uses the keys of a client file with Ceph's own programs.
func (s site) requireLimitedKeys(file string) {
	s.t.Helper()
	var keys map[string]any
	data, _ := os.ReadFile(file)
	if err := json.Unmarshal(data, &keys); err != nil {
		s.t.Fatal(err)
	}
	keyring, text := filepath.Join(s.files, "keyring"), ""
	for _, role := range []string{"provisioner", "node"} {
		text += fmt.Sprintf("[client.hf-client.laptop.%s]\nkey = %s\n", role, keys[role+"_key"])
	}
	if err := os.WriteFile(keyring, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	for line, allowed := range map[string]bool{
		"provisioner rados -p rbd -N client-laptop ls":                       true,
		"provisioner rados -p rbd ls":                                        false,
		"provisioner rados -p .holdfast -N rbd ls":                           false,
		"provisioner rados -p .holdfast -N fences ls":                        false,
		"provisioner ceph fs subvolume ls cephfs --group_name csi":           false,
		"provisioner ceph fs subvolume ls cephfs --group_name client-laptop": true,
		"node rados -p cephfs.data -N client-laptop ls":                      true,
		"node rados -p cephfs.data ls":                                       false,
		"node rados -p .holdfast -N nodes ls":                                false,
		"node rados -p .holdfast -N rbd.client-laptop ls":                    false,
	} {
		words := strings.Fields(line)
		out, err := s.as("hf-client.laptop."+words[0], words[1], append([]string{"--keyring", keyring}, words[2:]...)...)
		denied := strings.Contains(out, "not permitted") || strings.Contains(out, "access denied")
		if allowed && (err != nil || out == "") || denied == allowed {
			s.t.Errorf("%s: allowed is %t, but: %v\n%s", line, allowed, err, out)
		}
	}
}

func TestClientOnTheSecondDay(t *testing.T) {
	tier.Long(t)
	s := newSite(t, "--mons", "3")
	file := s.export("lab")
	monitors := keepFirstMonitor(t, file)
	c := s.machine("one", file)
	for _, name := range []string{"keys/client.json", "csi/config.json"} {
		if data, _ := os.ReadFile(filepath.Join(c.dir, name)); !strings.Contains(string(data), monitors[2]) {
			t.Errorf("%s lacks the monitor %s", name, monitors[2])
		}
	}
	c.create("secret", "--parameter", "encrypted=true")
	c.create("shared", "--type", "cephfs")
	for _, volume := range []string{"secret", "shared"} {
		c.must("volume", "expand", volume, "400MiB")
		c.must("volume", "clone", volume, volume+"-copy")
		c.mount(volume + "-copy")
		c.requireContent(volume+"-copy", volume)
		c.must("volume", "umount", volume+"-copy")
		c.must("volume", "delete", volume+"-copy", "--yes")
	}
	keys := filepath.Join(s.files, "keys")
	c.await("the status asks for an export", func(st *statusapi.Status) bool { return check(st, "HF-KEYS-NOT-EXPORTED") })
	c.refused([]string{"keys export"}, "down", "--force", "--wipe", "--yes")
	c.refused([]string{"administrator"}, "volume", "reclaim", "secret", "--full")
	if out := c.must("support", filepath.Join(s.files, "support.tar.gz")); strings.Contains(out, "not running") {
		t.Errorf("the archive for a bug report is incomplete:\n%s", out)
	}

	t.Log("the client starts before the cluster")
	c.must("down", "--force")
	s.must("down")
	c.refused([]string{"belongs to a client"}, "up", "--osds", "1")
	c.refused([]string{"check that the cluster is up", serverAddress}, "up")
	c.requireUnwritable("secret")
	c.must("keys", "export", keys)
	s.must("up")
	c.awaitWithin("the volumes are back", 3*awaitLimit, healthy)
	c.requireContent("secret", "secret")

	t.Log("a second machine takes the encrypted volume")
	other := client{newCluster(t), filepath.Join(s.files, "two")}
	other.network = s.clientNetwork
	if out := other.must("client", "import", file); !strings.Contains(out, "lacks the passphrase") {
		t.Errorf("the import does not warn of the encrypted volume:\n%s", out)
	}
	other.must("down")
	other.must("client", "import", file, "--keys", keys)
	other.refused([]string{"attached on another machine", "--take"}, "volume", "mount", "secret", filepath.Join(other.mounts, "secret"))
	other.must("volume", "unpublish", "secret", c.nodeName(), "--yes")
	other.mount("secret")
	c.requireUnwritable("secret")
	other.requireContent("secret", "secret")
	c.must("down", "--force", "--wipe", "--yes")

	t.Log("the client is revoked while the monitors have no session of it")
	other.ip("link", "set", "eth0", "down")
	s.kill(func(line string) bool { return strings.HasPrefix(line, "ceph-mon") })
	s.await("the monitors are back", func(*statusapi.Status) bool { _, err := s.run("client", "list"); return err == nil })
	if out := s.must("client", "list"); strings.Contains(out, clientAddress) {
		t.Fatalf("the monitors still list the client:\n%s", out)
	}
	if out := s.must("client", "revoke", "lab", "--yes"); !strings.Contains(out, clientAddress) {
		t.Errorf("the revocation did not find the attached volume: %s", out)
	}
	other.ip("link", "set", "eth0", "up")
	other.requireUnwritable("secret")
	other.must("keys", "export", keys, "--overwrite")
	other.must("down", "--force", "--wipe", "--yes")
}

func TestClientUsesNewPools(t *testing.T) {
	tier.Long(t)
	s := newSite(t, "--osds", "3")
	file := s.export("lab")
	c := s.machine("one", file)
	s.must("pool", "create", "fast", "--bytes", "100MB", "--size", "1", "--yes")
	s.must("pool", "create", "big", "--bytes", "100MB", "--erasure", "2+1", "--failure-domain", "osd", "--profile", "rbd", "--yes")
	s.export("lab")
	c.must("down")
	c.must("up")
	c.create("fast", "--parameter", "pool=fast")
	c.create("big", "--parameter", "dataPool=big")
	c.requireNoOrphans()
	for _, volume := range []string{"fast", "big"} {
		c.must("volume", "umount", volume)
	}
	if out := s.must("down"); !strings.Contains(out, "client lab is connected") {
		t.Errorf("the cluster stopped without a warning:\n%s", out)
	}
}

// keepFirstMonitor removes all other monitors from a client file, and returns the full list.
func keepFirstMonitor(t *testing.T, file string) []string {
	t.Helper()
	var content struct{ Monitors []string }
	data, _ := os.ReadFile(file)
	if err := json.Unmarshal(data, &content); err != nil || len(content.Monitors) != 3 {
		t.Fatalf("the file has the monitors %v: %v", content.Monitors, err)
	}
	text := string(data)
	for _, monitor := range content.Monitors[1:] {
		text = strings.Replace(text, ",\n    \""+monitor+`"`, "", 1)
	}
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil || strings.Contains(text, content.Monitors[2]) {
		t.Fatalf("the monitors were not removed: %v", err)
	}
	return content.Monitors
}
