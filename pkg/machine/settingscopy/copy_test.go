package settingscopy

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands/commandstest"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// site is a cluster whose OSDs outlast its monitors and its data directory.
type site struct {
	ceph.Cluster
	t    *testing.T
	keys commandstest.Store
	copy *Copy
}

func (s *site) Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	return s.keys.Mon(ctx, cmd, input)
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := &site{t: t, Cluster: cephtest.NewFake().Connect()}
	s.rescue(nil)
	s.keys["holdfast/target/usb"], s.keys["holdfast/other"] = "Büro secret", "not a setting"
	s.must(s.copy.Update(t.Context()))
	return s
}

// rescue loses the monitors and the directory.
func (s *site) rescue(exported []byte) {
	s.keys = commandstest.Store{}
	s.copy = &Copy{
		Dir: s.t.TempDir(), FSID: "id", Prefixes: []string{"holdfast/target/"}, Log: slog.New(slog.DiscardHandler),
		Connect:   func(context.Context) (ceph.Cluster, error) { return s, nil },
		IsRotated: func(id string) bool { return id == "done" },
	}
	s.must(os.Mkdir(filepath.Dir(KeyPath(s.copy.Dir)), 0o700))
	s.start(exported)
}

func (s *site) start(exported []byte) {
	if exported != nil {
		s.must(os.WriteFile(RescuedKeyPath(s.copy.Dir), exported, 0o600))
	}
	s.must(s.copy.Update(s.t.Context()))
	s.must(s.copy.Update(s.t.Context()))
}

func (s *site) export() []byte {
	key, err := os.ReadFile(KeyPath(s.copy.Dir))
	s.must(err)
	return key
}

func (s *site) expect(want commandstest.Store) {
	s.t.Helper()
	want[keyName] = string(s.export())
	if !maps.Equal(s.keys, want) {
		s.t.Errorf("the monitors have %q, want %q", s.keys, want)
	}
}

func TestSettingsAreRestoredOnlyWithTheirKey(t *testing.T) {
	s := newSite(t)
	exported := s.export()
	sealed, err := s.Objects(config.PoolRecords, namespace).Read(t.Context(), key(exported).object())
	if err != nil || bytes.Contains(sealed, []byte("secret")) {
		t.Fatalf("the copy is %q: %v", sealed, err)
	}
	s.rescue(nil)
	s.expect(commandstest.Store{})
	s.keys["holdfast/target/new"] = "new"
	s.start(exported) // the export turns up later
	s.expect(commandstest.Store{"holdfast/target/usb": "Büro secret", "holdfast/target/new": "new"})
	delete(s.keys, "holdfast/target/usb")
	s.start(nil)
	s.rescue(exported)
	s.expect(commandstest.Store{"holdfast/target/new": "new"})
	clear(s.keys) // only the monitors are lost
	s.start(nil)
	s.expect(commandstest.Store{"holdfast/target/new": "new"})
}

func TestAReplacedKeyRestoresNothing(t *testing.T) {
	s := newSite(t)
	stolen := s.export()
	for _, id := range []string{"abandoned", "done"} {
		if !bytes.Equal(s.export(), stolen) {
			t.Fatal("an abandoned rotation has replaced the key")
		}
		s.must(s.copy.PrepareRotation(t.Context(), id))
		s.start(nil)
	}
	s.must(s.copy.save(t.Context(), s, key(stolen))) // as a slow member would
	s.start(nil)
	current := s.export()
	s.rescue(stolen)
	s.expect(commandstest.Store{})
	s.rescue(current)
	s.expect(commandstest.Store{"holdfast/target/usb": "Büro secret"})
}

func TestAForgedCopyRestoresNothing(t *testing.T) {
	s := newSite(t)
	exported := key(s.export())
	s.must(withLease(t.Context(), s, exported, func(objects ceph.Objects, lease ceph.Lease) error {
		return objects.WriteUnlock(t.Context(), exported.object(), newKey().seal([]byte(`{"holdfast/target/a": "b"}`), "id"), lease)
	}))
	s.rescue([]byte(exported))
	s.expect(commandstest.Store{})
}

func FuzzOpen(f *testing.F) {
	f.Add(key("k").seal([]byte("{}"), "id"))
	f.Fuzz(func(t *testing.T, sealed []byte) {
		if content, err := key("k").open(sealed, "id"); err == nil && string(content) != "{}" {
			t.Errorf("opened %q", content)
		}
	})
}
