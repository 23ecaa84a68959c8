package gateway

import (
	"net"
	"strings"
	"testing"
)

func TestOtherMachinesGetAnAddressThatTheyReach(t *testing.T) {
	parse := func(text string) (list []net.IP) {
		for word := range strings.FieldsSeq(text) {
			list = append(list, net.ParseIP(word))
		}
		return list
	}
	for _, c := range []struct{ listen, addresses, preferred, want string }{
		{"0.0.0.0", "127.0.0.1 172.17.0.1 192.168.1.5", "fe80::1 192.168.1.5", "192.168.1.5"},
		{"0.0.0.0", "127.0.0.1 2001:db8::1 10.0.0.2", "", "10.0.0.2"},
		{"::", "127.0.0.1 ::1 2001:db8::1", "", "2001:db8::1"},
		{"0.0.0.0", "127.0.0.1 ::1", "", "<nil>"},
	} {
		if got := bestAddress(net.ParseIP(c.listen), parse(c.addresses), parse(c.preferred)); got.String() != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
	for _, g := range []Settings{{Listen: "127.0.0.1:1"}, {Listen: "10.0.0.2:1"}, {Listen: "0.0.0.0:1", Certificate: "/c", Name: "s3"}} {
		if got := g.remoteEndpoint(); got != "" {
			t.Errorf("%+v has the second address %s", g, got)
		}
	}
}
