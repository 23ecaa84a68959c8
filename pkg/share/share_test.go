package share

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func photos() Share {
	return Share{Name: "photos", Volume: Volume{ID: "1", Filesystem: "cephfs", Path: "/volumes/a"}, SMB: &SMBAccess{Write: []string{"ann"}}}
}

func withPhotos(t *testing.T) (c Config) {
	t.Helper()
	if err := errors.Join(c.AddUser("ann"), c.Put(photos())); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestWrongSharesAreRefused(t *testing.T) {
	network := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	for want, change := range map[string]func(*Share){
		"choose a protocol":  func(s *Share) { s.SMB = nil },
		"no guests":          func(s *Share) { s.SMB.Write = nil },
		"share user add bob": func(s *Share) { s.SMB.Read = []string{"bob"} },
		"both":               func(s *Share) { s.SMB.Read = s.SMB.Write },
		"Time Machine":       func(s *Share) { s.SMB = &SMBAccess{Read: s.SMB.Write, TimeMachine: true} },
		"--allow":            func(s *Share) { s.NFS = &NFSAccess{ReadOnly: true} },
		"only one protocol":  func(s *Share) { s.SMB, s.NFS = nil, &NFSAccess{Allow: network} },
		"already shared":     func(s *Share) { s.Name = "other" },
		"photos exists":      func(s *Share) { s.Name, s.Volume.ID = "PHOTOS", "2" },
		"special meaning":    func(s *Share) { s.Name, s.Volume.ID = "Global", "2" },
		"special characters": func(s *Share) { s.Volume.Path = "/a, allow *" },
	} {
		c, s := withPhotos(t), photos()
		change(&s)
		if err := c.Put(s); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestIDsAreNeverReused(t *testing.T) {
	c := withPhotos(t)
	if err := c.Put(photos()); err != nil || len(c.Shares) != 1 || c.Shares[0].ID != 1 {
		t.Errorf("after a change: %+v, %v", c, err)
	}
	c.RemoveUser("ann")
	if len(c.Shares[0].SMB.Users()) > 0 {
		t.Error("the share keeps a removed user")
	}
	c.Shares = nil
	if err := errors.Join(c.AddUser("ann"), c.Put(photos())); err != nil || c.Users[0].UID != 20002 || c.Shares[0].ID != 2 {
		t.Errorf("after a removal: %+v, %v", c, err)
	}
}

func TestPasswordsBecomeNTHashes(t *testing.T) {
	if hash, err := HashPassword(storage.NewSecret("Password")); err != nil || hash.Reveal() != "A4F49C406510BDCAB6824EE7C30FD852" {
		t.Errorf("got %s, %v", hash.Reveal(), err)
	}
	for _, wrong := range []string{"", "짧은비밀번호", "two long\nlines", "not UTF-8 \xff", strings.Repeat("x", 128)} {
		if _, err := HashPassword(storage.NewSecret(wrong)); !errors.Is(err, fault.Invalid) {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}

func TestNetworksAndAddressesAreChecked(t *testing.T) {
	for text, want := range map[string][2]bool{
		"10.0.0.0/24": {true, false}, "10.0.0.5": {true, false}, "10.0.0.5/32": {true, false}, "fd00::/64": {true, false},
		"10.0.0.5/24": {false, true}, "10.0.0.255/24": {}, "0.0.0.0/0": {}, "*": {}, "fe80::1%a;b": {}, "fd00::5/64": {}, "127.0.0.2/8": {},
		"fd00::/112": {},
	} {
		_, notNetwork := ParseNetwork(text)
		_, notAddress := ParseAddress(text)
		if want != [2]bool{notNetwork == nil, notAddress == nil} {
			t.Errorf("%s: %v; %v", text, notNetwork, notAddress)
		}
	}
}

func FuzzNamesStayTextInAConfiguration(f *testing.F) {
	for _, seed := range []string{"photos", "가족", "a\n[b]", "a\n", `a"; Path = "/`, "%U", "@wheel", "a b", "a,b", "..", "ipc$", "::1%\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		const special = "\x00\r\n\t \"'[]{};,=#%@+&$*\\"
		if (CheckName(text) == nil || CheckUserName(text) == nil) && (strings.ContainsAny(text, special+":/") || text[0] == '.') {
			t.Errorf("the name %q is accepted", text)
		}
		if p, err := ParseNetwork(text); err == nil && strings.ContainsAny(p.String(), special) {
			t.Errorf("the network %q is accepted", p)
		}
	})
}
