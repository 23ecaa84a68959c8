package rescuer

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

func TestRescueKeepsTheCurrentPassphrasesOfTheExportAndTheDirectory(t *testing.T) {
	pair := func(text string) installation.KeyFile {
		current, old, _ := strings.Cut(text, "/")
		return installation.KeyFile{Passphrase: []byte(current), OldPassphrase: []byte(old)}
	}
	for _, c := range []struct{ given, stored, want string }{
		{"b/a", "/", "b/a"},
		{"/", "b/a", "b/a"},
		{"c/b", "a/", "c/a"}, // the export is newer
		{"a/", "b/a", "b/a"}, // the export is older
		{"a/", "new/", "a/new"},
		{"a/", "a/new", "a/new"},
	} {
		if current, old := MergePassphrases(pair(c.given), pair(c.stored), false); string(current)+"/"+string(old) != c.want {
			t.Errorf("%+v: got %s/%s", c, current, old)
		}
	}
	// The data directory is up to date.
	for _, c := range []struct{ given, stored, want string }{
		{"a/", "new/", "new/a"}, // the user finds the export only after a rescue
		{"a/", "new/a", "new/a"},
		{"b/a", "a/", "b/a"},
		{"a/", "c/b", "refused"},
	} {
		r := &rescuer{given: pair(c.given), stored: pair(c.stored)}
		current, old := MergePassphrases(r.given, r.stored, true)
		got := string(current) + "/" + string(old)
		if r.checkPassphrases() != nil {
			got = "refused"
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestRescueNoticesKeysThatOnlyTheExportHas(t *testing.T) {
	r := &rescuer{RescueOptions: RescueOptions{DataDir: t.TempDir()}, stored: installation.KeyFile{Passphrase: []byte("p"), KMS: []byte("{}")}}
	r.osdMap.OSDs = []commands.OSD{{UUID: "disconnected"}}
	r.given = r.stored
	if r.providesKeys() {
		t.Error("the same keys count as new")
	}
	r.given.OSDs = map[string]string{"disconnected": "luks"}
	if !r.providesKeys() {
		t.Error("the key of a disconnected OSD is ignored")
	}
	r.given.OSDs, r.given.KMS = nil, []byte(`{"vault":{}}`)
	if w := r.warnings(nil); !r.providesKeys() || len(w) != 1 || !strings.Contains(w[0], "kms.json.exported") {
		t.Errorf("another kms.json is ignored: %q", w)
	}
}

func TestRescueReportsAPassphraseThatItCannotStore(t *testing.T) {
	pair := func(current, old string) installation.KeyFile {
		return installation.KeyFile{Passphrase: []byte(current), OldPassphrase: []byte(old)}
	}
	for _, test := range []struct {
		stored  installation.KeyFile
		dropped bool
	}{{pair("", ""), false}, {pair("two", ""), false}, {pair("three", ""), true}, {pair("three", "two"), true}} {
		r := rescuer{RescueOptions: RescueOptions{DataDir: "/d"}, given: pair("two", "one"), stored: test.stored}
		if got := r.droppedPassphrase(); (got != "") != test.dropped {
			t.Errorf("with %q and %q: %q", test.stored.Passphrase, test.stored.OldPassphrase, got)
		}
	}
}

func TestRescueChoosesOneCluster(t *testing.T) {
	on := func(fsid, path string) installation.FoundOSD {
		return installation.FoundOSD{OSD: storage.OSD{FSID: fsid}, Path: path}
	}
	dir, err := filepath.EvalSymlinks(t.TempDir())
	disk := filepath.Join(dir, "disk")
	if err != nil || os.WriteFile(disk, nil, 0o600) != nil {
		t.Fatal("cannot create a file")
	}
	all := []installation.FoundOSD{on("one", "/dev/sdx"), on("two", disk)}
	old := &installation.State{Identity: config.Identity{FSID: "one"}}
	for _, c := range []struct {
		old   *installation.State
		all   []installation.FoundOSD
		named []string
		want  string
	}{
		{nil, nil, nil, "no disk of this machine"},
		{nil, all, nil, "several clusters"},
		{nil, all, []string{disk}, "two <nil>"},
		{nil, all, []string{dir}, "has no OSD"},
		{old, all, nil, "one <nil>"},
		{old, all, []string{disk}, "choose an empty --data-dir"},
	} {
		fsid, err := (&rescuer{RescueOptions: RescueOptions{DataDir: dir}, old: c.old}).chooseCluster(c.all, c.named)
		if got := fmt.Sprint(fsid, " ", err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestRescueIgnoresReplacedDisksAndWarnsOfMissingOnes(t *testing.T) {
	r := &rescuer{given: installation.KeyFile{Passphrase: []byte("p")}}
	r.osdMap.OSDs = []commands.OSD{
		{ID: 0, UUID: "a", In: 1}, {ID: 1, UUID: "new", In: 1}, {ID: 2, UUID: "c", State: []string{"destroyed"}},
	}
	r.osdMap.Pools = []commands.Pool{{Name: "safe", Size: 3, MinSize: 2}, {Name: "single", Size: 1, MinSize: 1}}
	for _, label := range []storage.OSD{{ID: "0", UUID: "a"}, {ID: "1", UUID: "replaced"}} {
		r.osds = append(r.osds, installation.FoundOSD{OSD: label, State: supervisorapi.OSDFound})
	}
	list := r.listOSDs()
	var states []string
	for _, o := range list {
		states = append(states, o.UUID+" "+o.State)
	}
	if !slices.Equal(states, []string{"a found", "new missing", "replaced removed"}) {
		t.Errorf("got %q", states)
	}
	if w := r.warnings(list); len(w) != 1 || !strings.Contains(w[0], "without osd.1") || !strings.Contains(w[0], ": single.") {
		t.Errorf("got %q", w)
	}
}
