package cluster

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const memberKey = "coordinator/member/tls.key"

type cephUser struct {
	Name string            `json:"entity"`
	Key  string            `json:"key"`
	Caps map[string]string `json:"caps"`
}

// cephUsers returns Ceph's users by name, and the monitors' own.
func (m *machine) cephUsers() map[string]cephUser {
	m.lab.t.Helper()
	var dump struct {
		Users []cephUser `json:"auth_dump"`
	}
	m.lab.must(json.Unmarshal([]byte(m.ceph("auth", "ls", "-f", "json")), &dump))
	users := map[string]cephUser{config.Monitors: {Name: config.Monitors, Key: m.ceph("auth", "get-key", config.Monitors)}}
	for _, u := range dump.Users {
		users[u.Name] = u
	}
	return users
}

// isAccepted reports whether the monitors authenticate a user's key from this machine. The user's caps do not matter.
func (m *machine) isAccepted(u cephUser, monitor *machine) bool {
	m.lab.t.Helper()
	keyring, conf := filepath.Join(m.home, "tried.keyring"), filepath.Join(m.home, "tried.conf")
	current, err := os.ReadFile(filepath.Join(monitor.dir, "ceph.conf"))
	m.lab.must(err)
	m.lab.must(os.WriteFile(conf, fmt.Appendf(nil, "[global]\n%s\n", regexp.MustCompile(`mon host = .*`).Find(current)), 0o600))
	m.lab.must(os.WriteFile(keyring, fmt.Appendf(nil, "[%s]\nkey = %s\n", u.Name, u.Key), 0o600))
	_, stderr, err := m.run("rados", "--conf", conf, "--keyring", keyring, "--name", u.Name, "--client-mount-timeout", "30",
		"--rados-mon-op-timeout", "5", "--log-file=", "--admin-socket=", "lspools")
	isRefused := strings.Contains(stderr, "auth_bad_method")
	if !isRefused && err != nil && strings.Contains(stderr, "--no-mon-config") { // it has not reached the monitors
		m.lab.t.Fatalf("%s: neither accepted nor refused: %v\n%s", u.Name, err, stderr)
	}
	return !isRefused
}

// storedSecrets returns the content of the files in a data directory by their relative paths, without logs and the OSDs' data.
func (m *machine) storedSecrets() map[string][]byte {
	m.lab.t.Helper()
	files := map[string][]byte{}
	m.lab.must(filepath.WalkDir(m.dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && (entry.Name() == "log" || entry.Name() == "run") {
			return fs.SkipDir
		}
		if err == nil && entry.Type().IsRegular() {
			files[strings.TrimPrefix(path, m.dir+"/")], _ = os.ReadFile(path) // a running daemon may delete it
		}
		return nil
	}))
	return files
}

// checkLoot checks that users has every key in the text files of a stolen data directory, and that the directory has every key of users.
func checkLoot(t *testing.T, files map[string][]byte, users map[string]cephUser) {
	t.Helper()
	all := bytes.Join(slices.Collect(maps.Values(files)), nil)
	known := map[string]bool{}
	for _, u := range users {
		known[u.Key] = true
		if raw, _ := base64.StdEncoding.DecodeString(u.Key); !bytes.Contains(all, raw) && !bytes.Contains(all, []byte(u.Key)) {
			t.Errorf("the stolen machine lacks the key of %s", u.Name)
		}
	}
	for path, data := range files {
		for _, key := range regexp.MustCompile(`AQ[A-Za-z0-9+/]{36}==`).FindAll(data, -1) {
			if config.CheckKey(string(key)) == nil && !known[string(key)] {
				t.Errorf("the test would not try a key in %s", path)
			}
		}
	}
}

// isAdminOf reports whether the coordinators accept a new certificate of a CA from this machine.
func (m *machine) isAdminOf(member *machine, ca pki.Pair) bool {
	m.lab.t.Helper()
	admin := filepath.Join(supervisorapi.CoordinatorDir(member.dir), supervisorapi.AdminDir)
	pair, err := ca.Issue(pki.Identity{Role: pki.Admin, Name: "thief"}, time.Now(), pki.Life)
	m.lab.must(err)
	dir := filepath.Join(m.home, "forged")
	m.lab.must(pki.Write(dir, member.ca().Cert, pair))
	endpoints, err := os.ReadFile(filepath.Join(admin, coordinatorapi.EndpointsFile))
	m.lab.must(err)
	_, _, err = m.run("holdfast", "coordinator", "status", "--certs", dir, "--timeout", "5s",
		"--endpoints", strings.Join(strings.Fields(string(endpoints)), ","))
	return err == nil
}

func (m *machine) ca() pki.Pair {
	m.lab.t.Helper()
	ca, err := pki.ReadCA(filepath.Join(supervisorapi.CoordinatorDir(m.dir), "ca"))
	m.lab.must(err)
	return ca
}

// checkRotated checks that every user has a new key and its old caps, and that no file outside of the monitors' stores has an old secret.
func (m *machine) checkRotated(before map[string]cephUser, oldCA pki.Pair) {
	t := m.lab.t
	t.Helper()
	for name, now := range m.cephUsers() {
		if old, existed := before[name]; existed && (now.Key == old.Key || !maps.Equal(now.Caps, old.Caps)) {
			t.Errorf("%s has its old key, or has the caps %q instead of %q", name, now.Caps, old.Caps)
		}
	}
	for path, data := range m.storedSecrets() {
		isOld := func(u cephUser) bool { return bytes.Contains(data, []byte(u.Key)) }
		if !strings.Contains(path, "store.db") && (slices.ContainsFunc(slices.Collect(maps.Values(before)), isOld) ||
			bytes.Contains(data, oldCA.Cert) || bytes.Contains(data, oldCA.Key)) {
			t.Errorf("%s: %s has an old key or the old CA", m.name, path)
		}
	}
}

// TestKeysOfAStolenMachineAreReplaced follows docs/guides/replacing-keys.md.
func TestKeysOfAStolenMachineAreReplaced(t *testing.T) {
	t.Parallel()
	l := newLab(t, 4)
	l.grow(3)
	m1, m2, stolen, laptop := l.m(1), l.m(2), l.m(3), l.m(4)
	m2.up("--s3", "--s3-listen", m2.address+":9000")
	m1.ceph("auth", "add", "client.own", "mon", `allow command "osd dump", allow command 'auth get' with entity regex '^a\.[#;]$'`)
	importClient := func() {
		file := filepath.Join(l.dir, "laptop.json")
		m1.holdfast("client", "export", "laptop", "--file", file, "--overwrite")
		laptop.holdfast("client", "import", file)
	}
	importClient()
	m1.holdfast("ui", "--listen", m1.address+":8470")
	writers := map[*machine]*writer{}
	for m, kind := range map[*machine]string{m1: "rbd", m2: "cephfs", laptop: "rbd"} {
		writers[m] = m.write(m.mount("data-"+m.name, kind))
	}
	before, oldCA := m1.cephUsers(), m1.ca()
	oldS3, err := s3.Load(m2.dir)
	l.must(err)

	messages := m1.receiveMessagesOf(stolen)
	stolen.off()
	m1.awaitCode("another member sends the messages of the machine that is down", codes.MachineDown, "cat", messages)
	checkLoot(t, stolen.storedSecrets(), before)
	oldKeys := map[*machine][]byte{m1: m1.storedSecrets()[memberKey], m2: m2.storedSecrets()[memberKey]}
	m2.refused("holdfast nodes remove m3", "keys", "rotate", "--remount", "--yes")
	l.eventually(settleLimit, "Ceph has noticed the theft", func() (bool, string) {
		_, stderr, err := m2.run("holdfast", "nodes", "remove", "m3", "--dry-run")
		return err == nil, stderr
	})
	m2.confirmed("nodes", "remove", "m3")
	m1.await("it proposes new keys", func(s statusapi.Status) bool { return hasCheck(s, codes.KeysExposed) && len(s.Machines.Work) == 0 })
	stolen.on()
	if !stolen.isAccepted(before[config.Admin], m1) || !stolen.isAccepted(before[config.Monitors], m1) || !stolen.isAdminOf(m1, oldCA) {
		t.Fatal("the stolen keys do not work even before the rotation, so the test proves nothing")
	}

	var plan struct{ Mounted, Clients, Users, Connected []string }
	l.must(json.Unmarshal([]byte(m2.holdfast("keys", "rotate", "--dry-run", "-o", "json")), &plan))
	if !slices.Equal(plan.Mounted, []string{"m1: /mnt/data-m1", "m2: /mnt/data-m2"}) || !slices.Equal(plan.Clients, []string{"laptop"}) ||
		!slices.Equal(plan.Users, []string{"client.own"}) || !slices.Contains(plan.Connected, "client.hf-client.laptop.node from 10.77.0.4") {
		t.Errorf("the dry run lists %+v", plan)
	}
	m2.refused("--remount", "keys", "rotate", "--yes")
	token := m1.invite()
	writers[laptop].stop()
	laptop.holdfast("volume", "umount", "data-m4")
	started := time.Now()
	l.must(m2.answer("y", "keys", "rotate", "--remount"))
	t.Log(time.Since(started))
	m2.must("mountpoint", "/mnt/data-m2")

	for _, u := range before {
		if stolen.isAccepted(u, m1) {
			t.Errorf("the old key of %s still works", u.Name)
		}
	}
	if stolen.isAdminOf(m1, oldCA) || !stolen.isAdminOf(m1, m2.ca()) {
		t.Error("the coordinators accept the old CA, or refuse the new one")
	}
	if now, err := s3.Load(m2.dir); err != nil || now.Key.ID == oldS3.Key.ID || bytes.Equal(now.CA, oldS3.CA) ||
		strings.Contains(m2.must("radosgw-admin", "user", "info", "--uid", s3.Administrator), oldS3.Key.ID) {
		t.Errorf("the S3 gateway has its old administrator's key or CA (error: %v)", err)
	}
	l.eventually(settleLimit, "the web page has a certificate of the new CA", func() (bool, string) {
		_, stderr, err := m1.run("curl", "-sS", "--noproxy", "*", "--cacert", filepath.Join(supervisorapi.CoordinatorDir(m1.dir), "ca", "ca.crt"),
			"https://"+m1.address+":8470/")
		return err == nil, stderr
	})
	m2.holdfast("bucket", "user", "create", "family")
	l.eventually(settleLimit, "the client names its keys as the cause", func() (bool, string) {
		next := laptop.status().Verdict.Next
		return strings.Contains(next, "keys were replaced"), next
	})
	laptop.holdfast("down", "--force")
	importClient()
	laptop.mount("data-m4", "")
	for m, w := range writers {
		m.verify("/mnt/data-"+m.name, w)
		m.must("dd", "if=/dev/zero", "of=/mnt/data-"+m.name+"/new", "count=1", "conv=fsync")
	}
	for _, m := range []*machine{m1, m2} {
		m.checkRotated(before, oldCA)
		for path, data := range m.storedSecrets() {
			if bytes.Equal(data, oldKeys[m]) {
				t.Errorf("%s: %s is the old private key", m.name, path)
			}
		}
		m.await("the rotation is over", func(s statusapi.Status) bool {
			return !hasCheck(s, codes.KeysExposed) && !hasCheck(s, codes.KeysRotating)
		})
	}

	stolen.prints("has another CA", "up")
	stolen.awaitCheck(codes.MachineRefused, true)
	if s := stolen.status(); hasCheck(s, codes.MachineDown) || strings.Contains(s.Verdict.Next, "rescue") {
		t.Errorf("the removed machine reports %+v, and advises: %s", s.Checks, s.Verdict.Next)
	}
	stolen.refused("would start a second cluster", "rescue", "--dry-run")
	if list := m1.holdfast("notify", "list") + m2.holdfast("notify", "list"); strings.Count(list, "\nhook ") != 1 {
		t.Errorf("the target of the removed machine should now belong to one other:\n%s", list)
	}
	m1.holdfast("keys", "export", filepath.Join(l.dir, "keys"))
	m2.prints("the last key export", "keys", "confirm", "--dry-run")
	stolen.wipe("--force")
	if _, _, err := stolen.runInput(token, "holdfast", "join"); err == nil {
		t.Fatal("a token from before the rotation still works")
	}
	stolen.join(m2.invite(), "--disk", stolen.disk("2GiB"))
	m1.await("the new monitor has the new key", func(s statusapi.Status) bool {
		return roles(s, "mon") == 3 && len(s.Machines.Work) == 0 && !hasCheck(s, codes.MonDown)
	})
}

// rotationStage returns the stage in a machine's journal, or "".
func (m *machine) rotationStage() string {
	var journal struct {
		Stage string `json:"stage"`
	}
	data, _ := os.ReadFile(filepath.Join(m.dir, "keys", "rotation.json"))
	_ = json.Unmarshal(data, &journal) // the machine has no journal yet
	return journal.Stage
}

// TestKeysAreReplacedAfterPowerCuts cuts the power of the driving machine, and of another one, at each stage.
func TestKeysAreReplacedAfterPowerCuts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	l := newLab(t, 3)
	l.grow(3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	data := m3.mount("data", "rbd")
	for _, stage := range []string{"prepared", "committed", "switched"} {
		for _, victim := range []*machine{m1, m2} {
			before, oldCA, w := m3.cephUsers(), m3.ca(), m3.write(data)
			command := m3.start("", "holdfast", "keys", "rotate", "--remount", "--yes")
			l.must(pollWithin(settleLimit, time.Millisecond, func() bool { return victim.rotationStage() == stage }))
			victim.off()
			command.kill()
			l.eventually(settleLimit, "the volume works without "+victim.name+", which failed at the stage "+stage, func() (bool, string) {
				_, stderr, err := m3.run("sh", "-c", `sleep 30 && timeout 20 dd if=/dev/zero of="$0/probe" count=1 conv=fsync`, data)
				return err == nil, stderr
			})
			if s := m3.status(); stage != "prepared" && !hasCheck(s, codes.KeysRotating) && m3.rotationStage() != "finished" {
				t.Errorf("the status hides the unfinished rotation: %+v", s.Checks)
			}
			victim.on()
			_, _, _ = victim.run("holdfast", "up") // a supervisor that learns of the commit restarts under this command
			l.eventually(settleLimit, "the repeated command succeeds", func() (bool, string) {
				_, stderr, err := m3.run("holdfast", "keys", "rotate", "--remount", "--yes")
				return err == nil, stderr
			})
			for _, m := range l.all() {
				m.checkRotated(before, oldCA)
			}
			m3.verify(data, w)
			m1.awaitSettled(3, 3, 1)
		}
	}
}
