package installation

import (
	"net"
	"slices"
	"strings"
	"testing"
)

func TestUnusableAddressesAreRefused(t *testing.T) {
	taken, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	s := State{Address: DefaultAddress, Mons: []MonState{{ID: "a", V1: taken.Addr().(*net.TCPAddr).Port}}}
	for address, want := range map[string]string{
		"nas.local": "not an IP", "10.0.0.1/24": "not an IP", "::ffff:127.0.0.1": "not an IP", "::1": "IPv6",
		"0.0.0.0": "not an address of", "224.0.0.1": "not an address of", "255.255.255.255": "not an address of", "127.0.0.2": "in use",
	} {
		if err := s.CheckNewAddress(address); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", address, err, want)
		}
	}
}

func TestOnlyListenersOnALostAddressFollowTheCluster(t *testing.T) {
	const lost = "198.51.100.201"
	s := State{Address: "127.0.0.2"}
	for _, to := range []string{DefaultAddress, lost, "127.0.0.2"} {
		s.SetAddress(to)
	}
	if !slices.Equal(s.FormerAddresses, []string{DefaultAddress, lost}) {
		t.Errorf("former addresses: %v", s.FormerAddresses)
	}
	for listen, want := range map[string]string{lost + ":80": "127.0.0.2:80", "127.0.0.1:80": "127.0.0.1:80", "0.0.0.0:80": "0.0.0.0:80"} {
		if got := s.FollowAddress(listen); got != want {
			t.Errorf("%s became %s, want %s", listen, got, want)
		}
	}
}
