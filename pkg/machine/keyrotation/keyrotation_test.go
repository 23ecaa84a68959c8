package keyrotation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// world is a cluster of three machines with real files. Each contact with Ceph, the roster or another machine is an event, after which the
// test can cut a machine's power.
type world struct {
	t        *testing.T
	machines []*host
	first    Journal // the secrets before any rotation

	mu     sync.Mutex
	keys   map[string]string // Ceph's
	list   *roster.Roster
	events int
	cutAt  int
	victim *host
}

// host is one machine, and its connection to Ceph.
type host struct {
	ceph.Cluster

	w        *world
	name     string
	files    Files
	firstKey string

	// The world's lock guards these fields.
	rotator                                *Rotator // nil while the machine is off
	isOld, isBusy, isMounted, wantsRestart bool
}

var errOff = fault.New(fault.Unavailable, "no power")

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{t: t, keys: map[string]string{}, list: &roster.Roster{Revoked: []string{"key-m9"}}}
	w.list.Exposed = []roster.Exposure{{Name: "m9", Key: "key-m9"}}
	seed, err := newJournal("id", nil, config.AES)
	w.must(err)
	var users []commands.User
	for _, name := range []string{config.Admin, config.Coordinator, "osd.0"} {
		users = append(users, commands.User{Name: name, Key: storage.NewSecret(seed.Keys[config.Monitors])})
	}
	w.first, err = newJournal("id", users, config.AES)
	w.must(err)
	w.keys = maps.Clone(w.first.Keys)
	delete(w.keys, config.Monitors)
	for _, name := range []string{"m1", "m2", "m3"} {
		dir := t.TempDir()
		h := &host{w: w, name: name, files: Files{
			Dir: dir, CA: filepath.Join(dir, "c", "ca"), Member: filepath.Join(dir, "c", "member"), CoordinatorKey: filepath.Join(dir, "c", "key"),
		}}
		paths := config.Paths{Dir: dir}
		for path, entity := range map[string]string{
			paths.BootKeyring(): config.Monitors, filepath.Join(dir, "mon.a", "keyring"): config.Monitors,
			paths.Keyring(config.Admin): config.Admin, paths.Keyring("osd.0"): "osd.0",
		} {
			w.must(os.MkdirAll(filepath.Dir(path), 0o700))
			w.must(os.WriteFile(path, config.EncodeKeyring(config.Entity{Name: entity, Key: storage.NewSecret(w.first.Keys[entity])}), 0o600))
		}
		pair, err := w.first.CA.Issue(pki.Identity{Role: pki.Member, Name: name}, time.Now(), pki.Life)
		w.must(errors.Join(err, pki.WriteCA(h.files.CA, w.first.CA), pki.Write(h.files.Member, w.first.CA.Cert, pair),
			pki.Write(filepath.Join(dir, "c", "agent"), w.first.CA.Cert, pair)))
		h.firstKey, err = hashOfKeyIn(h.files.Member)
		w.must(err)
		w.machines, w.list.Machines = append(w.machines, h), append(w.list.Machines, roster.Machine{Name: name, Key: h.firstKey})
		h.boot()
	}
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// boot starts a new supervisor.
func (h *host) boot() {
	listed := h.w.list.Machine(h.name)
	h.files.ListedKey = listed.NextKey
	_, err := Switch(h.files, func() error { return nil })
	keys, unread := h.files.memberKeys()
	h.w.must(errors.Join(err, unread))
	if !listed.HasKey(keys.Current) {
		h.w.t.Fatalf("%s starts with a key that the others refuse", h.name)
	}
	h.rotator = &Rotator{Files: h.files, Name: h.name, FSID: "id", Machine: h, Ceph: h, Members: h, Log: slog.New(slog.DiscardHandler)}
	h.isMounted, h.wantsRestart = true, false
}

// event runs an action of a machine that is on. The power may fail before the machine learns the result.
func (h *host) event(action func()) error {
	w := h.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if h.rotator == nil {
		return errOff
	}
	action()
	if w.events++; w.events == w.cutAt {
		w.victim.rotator = nil
	}
	if h.rotator == nil {
		return errOff
	}
	return nil
}

// pass lets the machines work for some seconds.
func (w *world) pass(seconds int) {
	for range seconds {
		time.Sleep(time.Second)
		for _, h := range w.machines {
			if h.rotator != nil {
				_ = h.rotator.follow(w.t.Context()) // the tests check the result
			}
			if h.rotator != nil && h.wantsRestart {
				h.boot()
			}
		}
	}
}

func (*host) MissingMounts() []string                            { return nil }
func (*host) IsUp() bool                                         { return true }
func (*host) ReloadTrust() error                                 { return nil }
func (h *host) Restart()                                         { _ = h.event(func() { h.wantsRestart = true }) }
func (*host) MissingShares() []string                            { return nil }
func (*host) ShareClients(context.Context) []string              { return nil }
func (*host) Adopt(*roster.Roster) error                         { return nil }
func (h *host) ReplaceServiceKeys(context.Context, string) error { return h.event(func() {}) }
func (*host) CheckRestart(context.Context) ([]string, error)     { return []string{"/mnt/data"}, nil }

func (h *host) Pause(context.Context, bool) error {
	if h.isBusy {
		return fault.New(fault.Busy, "cannot unmount")
	}
	return h.event(func() { h.isMounted = false })
}

func (h *host) Connect(context.Context) (ceph.Cluster, error) { return h, nil }

func (h *host) AcceptsAdminKey(_ context.Context, key storage.Secret) (accepts bool) {
	return h.event(func() { accepts = h.w.keys[config.Admin] == key.Reveal() }) == nil && accepts
}

func (h *host) Mon(_ context.Context, cmd map[string]any, input []byte) (out []byte, err error) {
	err = h.event(func() {
		var users []map[string]string
		for name := range h.w.keys {
			if key, missing := config.ParseKeyring(input, name); missing == nil {
				h.w.keys[name] = key.Reveal()
			}
			users = append(users, map[string]string{"entity": name, "key": h.w.keys[name]})
		}
		out, _ = json.Marshal(map[string]any{"auth_dump": users, "quorum_names": []string{"a"}})
	})
	if cmd["prefix"] == "config dump" {
		out = []byte(`[{"name": "auth_service_ticket_ttl", "value": "7200.000000"}]`)
	}
	return out, err
}

func (*host) TellMonitor(context.Context, string, map[string]any) ([]byte, error) {
	return []byte(`[{"entity_name": "client.admin", "socket_addr": {"addr": "10.0.0.9:0", "nonce": 1}}]`), nil
}

func (h *host) Roster() *roster.Roster {
	h.w.mu.Lock()
	defer h.w.mu.Unlock()
	return h.w.list.Clone()
}

func (h *host) ChangeRoster(_ context.Context, _ string, change func(*roster.Roster) error) (err error) {
	return errors.Join(h.event(func() { err = change(h.w.list) }), err)
}

type link struct{ from, to *host }

func (h *host) ClientOf(m roster.Machine) *http.Client {
	return &http.Client{Transport: link{h, h.w.machines[slices.IndexFunc(h.w.machines, func(o *host) bool { return o.name == m.Name })]}}
}

func (l link) RoundTrip(request *http.Request) (*http.Response, error) {
	var server *Rotator
	if err := l.from.event(func() { server = l.to.rotator }); err != nil || server == nil {
		return nil, errOff
	}
	mux, response := http.NewServeMux(), httptest.NewRecorder()
	if !l.to.isOld {
		server.ServePeers(mux)
	}
	mux.ServeHTTP(response, request)
	return response.Result(), errors.Join(l.to.event(func() {}), l.from.event(func() {}))
}

func (h *host) rotate() (machineapi.RotationPlan, error) {
	return h.rotator.Rotate(h.w.t.Context(), machineapi.RotationRequest{Remount: true})
}

func (h *host) codes() (list []codes.Code) {
	for _, c := range h.rotator.Checks(h.w.t.Context()) {
		list = append(list, codes.Code(c.Code))
	}
	return list
}

// checkWorking checks that each machine that is on has its volumes, and the keys that Ceph has.
func (w *world) checkWorking() {
	w.t.Helper()
	for _, h := range w.machines {
		keyring, err := os.ReadFile(config.Paths{Dir: h.files.Dir}.Keyring("osd.0"))
		w.must(err)
		if h.rotator != nil && (!h.isMounted || !bytes.Contains(keyring, []byte(w.keys["osd.0"]))) {
			w.t.Errorf("%s lacks its volumes or Ceph's key", h.name)
		}
	}
}

// checkRotated checks that all machines have the same secrets, and none of the first ones.
func (w *world) checkRotated() {
	w.t.Helper()
	w.checkWorking()
	old, shared := append(slices.Collect(maps.Values(w.first.Keys)), string(w.first.CA.Cert), string(w.first.CA.Key)), map[string]string{}
	for _, h := range w.machines {
		w.must(filepath.WalkDir(h.files.Dir, func(path string, _ fs.DirEntry, err error) error {
			data, _ := os.ReadFile(path) // a directory has none
			name := strings.TrimPrefix(path, h.files.Dir)
			if slices.ContainsFunc(old, func(secret string) bool { return bytes.Contains(data, []byte(secret)) }) {
				w.t.Errorf("%s: %s has an old secret", h.name, name)
			}
			if other, seen := shared[name]; seen && other != string(data) && filepath.Base(name) != "tls.key" {
				w.t.Errorf("%s: %s differs from that of another machine", h.name, name)
			}
			shared[name] = string(data)
			return err
		}))
		keys, err := h.files.memberKeys()
		if listed := w.list.Machine(h.name); err != nil || keys.Current == h.firstKey || listed.Key != keys.Current || listed.NextKey != "" {
			w.t.Errorf("%s has the keys %+v, and is listed as %+v: %v", h.name, keys, listed, err)
		}
		if left := h.codes(); len(left) > 0 {
			w.t.Errorf("%s reports %q", h.name, left)
		}
	}
}

func TestARotationCanBeRepeatedAfterAPowerCutAtAnyPoint(t *testing.T) {
	for victim := range 3 {
		t.Run(fmt.Sprint("m", victim+1), func(t *testing.T) {
			for cutAt, wasCut := 1, true; wasCut && !t.Failed(); cutAt++ {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t)
					w.victim, w.cutAt = w.machines[victim], cutAt
					_, _ = w.machines[1].rotate()
					w.pass(4)
					wasCut, w.cutAt = w.victim.rotator == nil, 0
					time.Sleep(driverTimeout)
					w.pass(3)
					w.checkWorking()
					if wasCut {
						w.victim.boot()
					}
					_, err := w.machines[2].rotate()
					w.must(err)
					w.pass(5)
					w.checkRotated()
				})
			}
		})
	}
}

func TestARotationIsRefusedUnlessEveryMachineCanTakePart(t *testing.T) {
	for want, prepare := range map[string]func(*world){
		"holdfast nodes remove m3":         func(w *world) { w.machines[2].rotator = nil },
		"upgrade Holdfast there":           func(w *world) { w.machines[2].isOld = true },
		"m3 is in maintenance":             func(w *world) { w.list.Machines[2].Maintenance.Requested = time.Now() },
		"m3 has not finished its join":     func(w *world) { w.list.Machines[2].Stage = roster.Joining },
		"not replaced: m3: cannot unmount": func(w *world) { w.machines[2].isBusy = true },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			prepare(w)
			if _, err := w.machines[1].rotate(); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
			w.pass(1)
			w.checkWorking()
			trusted, err := os.ReadFile(filepath.Join(w.machines[0].files.Member, "ca.crt"))
			w.must(err)
			if w.keys[config.Admin] != w.first.Keys[config.Admin] || !bytes.Equal(trusted, w.first.CA.Cert) ||
				!slices.Equal(w.machines[0].codes(), []codes.Code{codes.KeysExposed}) {
				t.Errorf("%s: the refusal has changed something", want)
			}
		})
	}
}

func TestAMachineThatIsStolenDuringARotationNeedsAnotherOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		m1 := w.machines[0]
		plan, err := m1.rotate()
		w.must(err)
		w.machines[2].rotator = nil
		w.pass(4)
		progress, err := m1.rotator.Progress(t.Context(), plan.ID)
		if err != nil || progress.Done || !slices.Contains(m1.codes(), codes.KeysRotating) {
			t.Errorf("without m3, the progress is %+v (%v), and the status has %q", progress, err, m1.codes())
		}
		w.list.Remove(&w.list.Machines[2])
		w.list.Exposed = append(w.list.Exposed, roster.Exposure{Name: "m3", Key: "key-m3"})
		w.pass(2)
		_, err = m1.rotator.Progress(t.Context(), plan.ID)
		if !errors.Is(err, fault.Aborted) || !slices.Equal(w.list.ExposedTo(), []string{"m3"}) {
			t.Errorf("after the removal, the error is %v, and the keys are exposed to %q", err, w.list.ExposedTo())
		}
		if names, err := m1.rotator.Dismiss(t.Context(), jsonrpc.None{}); err != nil || len(names) != 1 || len(m1.codes()) > 0 {
			t.Errorf("dismissed %q (%v), and the status has %q", names, err, m1.codes())
		}
		if progress, err = m1.rotator.Progress(t.Context(), plan.ID); !progress.Done || time.Until(progress.TicketsExpire) != 218*time.Hour {
			t.Errorf("in the end, the progress is %+v (error: %v)", progress, err)
		}
	})
}

func TestOldKeysThatReturnFailTheRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		plan, err := w.machines[0].rotate()
		w.must(err)
		w.keys["osd.0"] = w.first.Keys["osd.0"]
		w.pass(4)
		if _, err := w.machines[1].rotator.Progress(t.Context(), plan.ID); !errors.Is(err, fault.Aborted) {
			t.Errorf("the progress has the error %v", err)
		}
		_, err = w.machines[1].rotate()
		w.must(err)
		w.pass(4)
		w.checkRotated()
	})
}

func TestAJournalThatIsCopiedFromAnotherMachineIsApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		m1, m3 := w.machines[0], w.machines[2]
		_, err := m1.rotate()
		w.must(err)
		if !errors.Is(m3.files.CheckSettled(), fault.Busy) {
			t.Error("a machine could join with the old keys")
		}
		m3.rotator = nil
		w.pass(4)
		journal, err := os.ReadFile(journalPath(m1.files.Dir))
		w.must(errors.Join(err, os.WriteFile(journalPath(m3.files.Dir), journal, 0o600)))
		w.must(os.WriteFile(filepath.Join(m3.files.Member, ".ca.crt.2870537390"), w.first.CA.Cert, 0o600)) // the power cut has left it
		m3.boot()
		w.pass(2)
		w.checkRotated()
	})
}

func TestOnlyKeysThatStayOnMembersGetTheNewestType(t *testing.T) {
	old, err := newJournal("id", nil, config.AES)
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]config.KeyType{
		"osd.1": config.AES256K, config.Admin: config.AES256K, config.Node: config.AES, config.Client("a").Provisioner(): config.AES,
	}
	var users []commands.User
	for name := range want {
		users = append(users, commands.User{Name: name, Key: storage.NewSecret(old.Keys[config.Monitors])})
	}
	j, err := newJournal("id", users, config.AES256K)
	for name, wanted := range want {
		if has, _ := config.TypeOfKey(j.Keys[name]); has != wanted {
			t.Errorf("%s has a key of %s (error: %v)", name, has, err)
		}
	}
}

func FuzzReadJournal(f *testing.F) {
	j, err := newJournal("id", nil, config.AES)
	if err != nil {
		f.Fatal(err)
	}
	j.Keys[config.Admin], j.Stage = j.Keys[config.Monitors], Committed
	whole, _ := json.Marshal(j)
	for _, seed := range [][]byte{whole, whole[:len(whole)/2], nil, []byte(`{"format":2}`), []byte(`{"format":1,"id":"a"}`)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		dir := t.TempDir()
		if err := errors.Join(os.Mkdir(filepath.Dir(journalPath(dir)), 0o700), os.WriteFile(journalPath(dir), data, 0o600)); err != nil {
			t.Fatal(err)
		}
		read, err := readJournal(dir)
		if err != nil && strings.Contains(err.Error(), j.Keys[config.Admin]) || err == nil && read.isOpen() && len(read.CA.Key) == 0 {
			t.Errorf("read the stage %q with the error %v", read.Stage, err)
		}
	})
}
