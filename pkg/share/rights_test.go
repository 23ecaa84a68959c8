package share

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// withFamily lets ann and the group of joe write, and bob read.
func withFamily(t *testing.T) Config {
	t.Helper()
	c := withPhotos(t)
	err := errors.Join(c.AddUser("joe"), c.AddUser("bob"), c.AddMembers("family", "joe", "joe"),
		c.Grant("PHOTOS", []string{"@family"}, []string{"bob"}))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func expectUsers(t *testing.T, c Config, write, read []string) {
	t.Helper()
	plain := c.ForServers()
	if got := plain.Shares[0].SMB; !slices.Equal(got.Write, write) || !slices.Equal(got.Read, read) || plain.Groups != nil {
		t.Errorf("got %+v, want %q and %q", got, write, read)
	}
}

func TestAGroupGivesItsMembersTheStrongestRight(t *testing.T) {
	c := withFamily(t)
	expectUsers(t, c, []string{"ann", "joe"}, []string{"bob"})
	if err := c.AddMembers("family", "bob"); err != nil || len(c.Surprises()) != 1 || len(c.Remaining("photos", "@family")) != 2 {
		t.Errorf("%v, %q, %q", err, c.Surprises(), c.Remaining("photos", "@family"))
	}
	expectUsers(t, c, []string{"ann", "joe", "bob"}, nil)
	c.RemoveUser("joe")
	expectUsers(t, c, []string{"ann", "bob"}, nil)
	if err := errors.Join(c.RemoveMembers("family"), c.Check()); err != nil {
		t.Error(err)
	}
	expectUsers(t, c, []string{"ann"}, []string{"bob"})
	if err := c.Revoke("photos", "ann", "bob"); err != nil || len(c.Surprises()) != 1 || c.Remaining("photos", "ann") != nil {
		t.Errorf("%v, %q", err, c.Surprises())
	}
}

func TestWrongRightsAreRefused(t *testing.T) {
	for name, change := range map[string]func(*Config) error{
		"an unknown member":        func(c *Config) error { return c.AddMembers("family", "eve") },
		"a nested group":           func(c *Config) error { return c.AddMembers("all", "@family") },
		"a bad name":               func(c *Config) error { return c.AddMembers("a b") },
		"no member":                func(c *Config) error { return c.RemoveMembers("family", "ann") },
		"an unknown group":         func(c *Config) error { return c.Grant("photos", []string{"@users"}, nil) },
		"a group without its mark": func(c *Config) error { return c.Grant("photos", []string{"family"}, nil) },
		"both rights":              func(c *Config) error { return c.Grant("photos", []string{"bob"}, []string{"bob"}) },
		"an unknown share":         func(c *Config) error { return c.Revoke("music", "ann") },
		"a right of a group":       func(c *Config) error { return c.Revoke("photos", "joe") },
	} {
		if c := withFamily(t); change(&c) == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}

func TestAPausedShareReturnsWithItsCurrentRights(t *testing.T) {
	c := withFamily(t)
	c.Shares[0].Prepare = new(false)
	if err := errors.Join(c.StartPause("photos"), c.StartPause("photos"), c.Revoke("photos", "bob")); err != nil || !c.Shares[0].IsLeaving() {
		t.Fatalf("%v, %+v", err, c.Shares)
	}
	c.RemoveUser("ann")
	for _, remaining := range [][]Share{c.Shares, nil} {
		c.Shares = remaining
		if write, read := c.SharesOf("joe"); !slices.Equal(write, []string{"photos"}) || len(read) > 0 {
			t.Errorf("joe writes %q and reads %q", write, read)
		}
	}
	other := Share{Name: "photos", Volume: photos().Volume, SMB: &SMBAccess{Read: []string{"bob"}}}
	if err := c.Put(other); !errors.Is(err, fault.Busy) {
		t.Errorf("another share took its place: %v", err)
	}
	moved := Volume{ID: "2", Filesystem: "cephfs", Path: "/volumes/b"}
	if err := errors.Join(c.EndPause("photos", moved), c.EndPause("photos", moved)); err != nil {
		t.Fatal(err)
	}
	if s := c.Shares[0]; len(c.Shares) != 1 || len(c.Paused) > 0 || s.ID != 2 || s.Volume.ID != "2" || s.Prepare == nil {
		t.Errorf("got %+v", c)
	}
	expectUsers(t, c, []string{"joe"}, nil)
}

func TestADescriptionRestoresAShareWithItsUsers(t *testing.T) {
	old := withFamily(t)
	d := *old.Describe("1")
	var c Config
	if err := c.Restore(d, photos().Volume); err != nil || !reflect.DeepEqual(c, old) {
		t.Errorf("got %+v, %v; want %+v", c, err, old)
	}
	c = Config{}
	if err := errors.Join(c.AddUser("eve"), c.AddMembers("family"), c.Restore(d, photos().Volume)); err != nil {
		t.Fatal(err)
	}
	expectUsers(t, c, []string{"ann"}, []string{"bob"})
	if err := c.AddMembers("family", "joe", "eve"); err != nil || len(c.ChangedGroups(d)) != 1 || old.ChangedGroups(d) != nil {
		t.Errorf("%v, %v", err, c.ChangedGroups(d))
	}
	if c.User("ann").UID == c.User("eve").UID || c.User("joe").UID != old.User("joe").UID {
		t.Errorf("the users are %+v", c.Users)
	}
}

func FuzzRestore(f *testing.F) {
	f.Add(`{"name":"a","smb":{"write":["ann","@g"]},"users":[{"name":"ann","uid":20001}],"groups":[{"name":"g","members":["ann"]}]}`)
	f.Add(`{"name":"a","smb":{"write":["ann"]},"users":[{"name":"ann","uid":0}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		var d Description
		var c Config
		if json.Unmarshal([]byte(text), &d) != nil || c.Restore(d, photos().Volume) != nil {
			return
		}
		if plain := c.ForServers(); plain.Check() != nil || c.Describe("1") == nil {
			t.Errorf("an invalid share was accepted: %+v", c)
		}
	})
}

func TestRightsOfResolvesGroups(t *testing.T) {
	c := Config{Groups: []UserGroup{{Name: "family", Members: []string{"ann", "bob"}}}}
	got := fmt.Sprint(c.RightsOf(SMBAccess{Write: []string{"@family", "bob"}, Read: []string{"ann", "eve"}}))
	if want := "[{ann true [@family]} {bob true [@family bob]} {eve false [eve]}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
