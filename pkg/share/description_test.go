package share

import (
	"net/netip"
	"slices"
	"testing"
)

func TestAdoptChangesNothingThatExists(t *testing.T) {
	volume := Volume{ID: "id", Name: "team", Filesystem: "cephfs", Path: "/volumes/team"}
	ann, bob := User{"ann", GID + 1}, User{"bob", GID + 7}
	for name, c := range map[string]struct {
		share     string
		users     []User
		isAdopted bool
	}{
		"a known and a new user": {"team", []User{ann, bob}, true},
		"another ID":             {"team", []User{{"ann", GID + 2}}, false},
		"another user's ID":      {"team", []User{{"eve", ann.UID}}, false},
		"one ID twice":           {"team", []User{bob, {"eve", bob.UID}}, false},
		"root's ID":              {"team", []User{{"eve", 0}}, false},
		"the last ID":            {"team", []User{{"eve", 65533}}, false},
		"a reserved name":        {"team", []User{{"root", bob.UID}}, false},
		"an existing share":      {"own", []User{bob}, false},
	} {
		own := Share{ID: 1, Name: "own", Volume: Volume{ID: "other", Name: "own", Filesystem: "cephfs", Path: "/volumes/own"}}
		own.SMB = &SMBAccess{Write: []string{"@staff"}}
		config := Config{Users: []User{ann}, Groups: []UserGroup{{"staff", []string{"ann"}}}, Shares: []Share{own}, LastID: 1}
		err := config.Adopt(Description{
			Name: c.share, SMB: &SMBAccess{Write: []string{"@staff"}}, Users: c.users, Groups: []UserGroup{{"staff", []string{"bob"}}},
		}, volume)
		if (err == nil) != c.isAdopted {
			t.Errorf("%s: %v", name, err)
		}
		if err == nil && (!slices.Equal(config.Users, c.users) || !slices.Equal(config.Group("staff").Members, []string{"ann"})) {
			t.Errorf("%s: %+v", name, config)
		}
	}
}

func TestAdoptRefusesNetworksAsTheCommandDoes(t *testing.T) {
	for network, isAdopted := range map[string]bool{"192.0.2.0/24": true, "0.0.0.0/0": false, "2001:db8::/120": false} {
		d := Description{Name: "team", NFS: &NFSAccess{Allow: []netip.Prefix{netip.MustParsePrefix(network)}}}
		if err := new(Config).Adopt(d, Volume{ID: "id", Name: "team", Filesystem: "cephfs", Path: "/volumes/team"}); (err == nil) != isAdopted {
			t.Errorf("%s: %v", network, err)
		}
	}
}
