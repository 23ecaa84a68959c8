package acme

import (
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/holdfast-storage/holdfast/tests/harness/port"
)

// fakeDNS serves records over UDP and TCP. Like a real server, it truncates UDP responses above 512 bytes.
type fakeDNS struct {
	address string
	mu      sync.Mutex
	records []dnsmessage.Resource
}

func startDNS(t *testing.T) *fakeDNS {
	t.Helper()
	f := &fakeDNS{address: port.Free(t)}
	udp, err := net.ListenPacket("udp", f.address)
	if err != nil {
		t.Fatal(err)
	}
	tcp, err := net.Listen("tcp", f.address)
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	t.Cleanup(func() { udp.Close(); tcp.Close(); wg.Wait() })
	wg.Go(func() {
		for request := make([]byte, 512); ; {
			n, from, err := udp.ReadFrom(request)
			if err != nil {
				return
			}
			udp.WriteTo(f.respond(request[:n], 512), from)
		}
	})
	wg.Go(func() {
		for conn, err := tcp.Accept(); err == nil; conn, err = tcp.Accept() {
			var size uint16
			binary.Read(conn, binary.BigEndian, &size)
			request := make([]byte, size)
			io.ReadFull(conn, request)
			response := f.respond(request, 1<<16)
			conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(response))), response...))
			conn.Close()
		}
	})
	return f
}

func (f *fakeDNS) add(name string, kind dnsmessage.Type, body dnsmessage.ResourceBody) {
	f.mu.Lock()
	defer f.mu.Unlock()
	header := dnsmessage.ResourceHeader{Name: dnsmessage.MustNewName(name), Type: kind, Class: dnsmessage.ClassINET}
	f.records = append(f.records, dnsmessage.Resource{Header: header, Body: body})
}

func (f *fakeDNS) addTXT(name, value string) {
	f.add(name, dnsmessage.TypeTXT, &dnsmessage.TXTResource{TXT: []string{value}})
}

func (f *fakeDNS) respond(request []byte, limit int) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	var m dnsmessage.Message
	m.Unpack(request)
	m.Response = true
	q := m.Questions[0]
	name := q.Name.String()
	if !slices.ContainsFunc(f.records, func(r dnsmessage.Resource) bool { return r.Header.Name.String() == name }) {
		_, parent, _ := strings.Cut(name, ".")
		name = "*." + parent
	}
	for _, r := range f.records {
		if r.Header.Name.String() == name && (r.Header.Type == q.Type || r.Header.Type == dnsmessage.TypeCNAME) {
			r.Header.Name = q.Name
			m.Answers = append(m.Answers, r)
		}
	}
	response, _ := m.Pack()
	if len(response) > limit {
		m.Truncated, m.Answers = true, nil
		response, _ = m.Pack()
	}
	return response
}

// testZones has a resolver and the given zones. Every name server is a fakeDNS on 127.0.0.1.
func testZones(t *testing.T, hostsByZone map[string][]string) (zones, *fakeDNS, map[string]*fakeDNS) {
	t.Helper()
	resolver, servers := startDNS(t), map[string]*fakeDNS{}
	for zone, hosts := range hostsByZone {
		for _, host := range hosts {
			servers[host] = startDNS(t)
			resolver.add(zone, dnsmessage.TypeNS, &dnsmessage.NSResource{NS: dnsmessage.MustNewName(host)})
			resolver.add(host, dnsmessage.TypeA, &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}})
		}
	}
	portOf := func(host string) uint16 { return netip.MustParseAddrPort(servers[host].address).Port() }
	return zones{Settings{Resolver: resolver.address}, portOf}, resolver, servers
}

func TestEveryNameServerOfTheZoneMustHaveTheRecord(t *testing.T) {
	z, resolver, servers := testZones(t, map[string][]string{"example.org.": {"a.ns.test.", "b.ns.test."}})
	record := Record{Name: "_acme-challenge.nas.example.org.", Value: "new"}
	wantMissing := func(text string) {
		t.Helper()
		if _, err := z.verify(t.Context(), record); err == nil || !strings.HasSuffix(err.Error(), text) {
			t.Fatalf("got %v, want %s", err, text)
		}
	}
	resolver.addTXT(record.Name, "new") // proves nothing
	wantMissing("at a.ns.test (no TXT record), b.ns.test (no TXT record)")
	servers["a.ns.test."].addTXT(record.Name, "new")
	for range 20 { // too many for UDP
		servers["b.ns.test."].addTXT(record.Name, strings.Repeat("old", 14))
	}
	wantMissing("at b.ns.test (only other values)")
	servers["b.ns.test."].addTXT(record.Name, "new")
	if _, err := z.verify(t.Context(), record); err != nil {
		t.Fatal(err)
	}
	record.Name = "_acme-challenge.nas.exmaple.org."
	wantMissing("--name-server")
}

func TestACNAMELeadsToTheServersOfAnotherZone(t *testing.T) {
	z, _, servers := testZones(t, map[string][]string{"example.org.": {"a.ns.test."}, "auth.example.net.": {"c.ns.test."}})
	record, want := Record{Name: "_acme-challenge.example.org.", Value: "v"}, "id.auth.example.net."
	servers["a.ns.test."].add(record.Name, dnsmessage.TypeCNAME, &dnsmessage.CNAMEResource{CNAME: dnsmessage.MustNewName(want)})
	if target, err := z.verify(t.Context(), record); target != want || err == nil {
		t.Fatalf("without the record: %s, %v", target, err)
	}
	servers["c.ns.test."].addTXT(want, "v")
	if _, err := z.verify(t.Context(), record); err != nil {
		t.Fatal(err)
	}
	servers["c.ns.test."].add(want, dnsmessage.TypeCNAME, &dnsmessage.CNAMEResource{CNAME: dnsmessage.MustNewName(record.Name)})
	if _, err := z.verify(t.Context(), record); err == nil || !strings.Contains(err.Error(), "loop") {
		t.Fatal(err)
	}
}

func TestAWildcardCNAMEIsNotADelegation(t *testing.T) {
	z, _, servers := testZones(t, map[string][]string{"example.org.": {"a.ns.test."}, "dyndns.example.": {"c.ns.test."}})
	record, own := Record{Name: "_acme-challenge.example.org.", Value: "v"}, servers["a.ns.test."]
	own.add("*.example.org.", dnsmessage.TypeCNAME, &dnsmessage.CNAMEResource{CNAME: dnsmessage.MustNewName("home.dyndns.example.")})
	if target, err := z.verify(t.Context(), record); target != record.Name || err == nil {
		t.Fatalf("without the record: %s, %v", target, err)
	}
	own.addTXT(record.Name, "v")
	if _, err := z.verify(t.Context(), record); err != nil {
		t.Fatal(err)
	}
}

func FuzzParseName(f *testing.F) {
	for text, want := range map[string]string{
		"NAS.Example.org.": "nas.example.org", "사진.example.org": "xn--vf4bi0o.example.org", "nas": "", "*.example.org": "", "../a.b": "",
		"127.0.0.1": "", "a..b": "", "a.b..": "", "nas.example.org:443": "", "": "",
	} {
		if got, _ := ParseName(text); got != want {
			f.Errorf("%q: got %q, want %q", text, got, want)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if name, err := ParseName(text); err == nil && (strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789.-") != "" || name[0] == '.') {
			t.Errorf("%q is accepted as %q", text, name)
		}
	})
}
