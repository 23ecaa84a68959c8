package supervisor

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestImportedKeysBecomeCurrentAndNoPassphraseIsLost(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Dir(passphrase.Path(dir)), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		given, current, old string
		exported            bool // one export has all stored passphrases
		err                 error
	}{
		{"first", "first", "", true, nil},
		{"second", "second", "first", false, nil},
		{"second", "second", "first", false, nil},
		{"third", "second", "first", false, fault.Precondition},
	} {
		err := importKeys(dir, keyFile{FSID: "f", Passphrase: []byte(c.given)})
		stored, _ := storedKeys(dir, "f")
		if !errors.Is(err, c.err) || string(stored.Passphrase) != c.current || string(stored.OldPassphrase) != c.old ||
			stored.isRecorded(dir) != c.exported {
			t.Errorf("%+v: stored are %q and %q, exported is %t: %v", c, stored.Passphrase, stored.OldPassphrase, stored.isRecorded(dir), err)
		}
	}
}

func TestAClientDropsTheMonitorsV1AddressesWhenAnOSDLacksThatProtocol(t *testing.T) {
	both := []string{"[v2:10.0.0.1:1,v1:10.0.0.1:2]", "[v2:[fd00::1]:1,v1:[fd00::1]:2]"}
	for osds, want := range map[string][]string{
		`{"up": 1, "public_addrs": {"addrvec": [{"type": "v2"}, {"type": "v1"}]}}, {"up": 0}`: both,
		`{"up": 1, "public_addrs": {"addrvec": [{"type": "v2"}]}}`:                            {"[v2:10.0.0.1:1]", "[v2:[fd00::1]:1]"},
	} {
		var now osdMap
		if err := json.Unmarshal([]byte(`{"osds": [`+osds+`]}`), &now); err != nil {
			t.Fatal(err)
		}
		if got := usableMonitors(both, now); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", osds, got, want)
		}
	}
}
