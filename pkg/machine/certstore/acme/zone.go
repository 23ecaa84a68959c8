package acme

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

const (
	recordPrefix = "_acme-challenge."
	maxAliases   = 8
)

// Record is the TXT record that proves control of a name.
type Record struct {
	Name  string `json:"name"` // with a final dot
	Value string `json:"value"`
}

// String returns the record as a line of a zone file.
func (r Record) String() string { return fmt.Sprintf("%s 60 IN TXT %q", r.Name, r.Value) }

type nameServer struct {
	name      string
	addresses []string
}

// zones queries the authoritative name servers directly. A resolver's response would be useless: the resolver caches that the
// record is missing, and the CA may query a different server than the resolver did.
type zones struct {
	Settings
	port func(nameServer string) uint16
}

func newZones(s Settings) zones { return zones{s, func(string) uint16 { return 53 }} }

// verify returns nil if every name server has the record. It follows CNAME records, and returns the name at which the record belongs.
func (z zones) verify(ctx context.Context, record Record) (target string, err error) {
	for range maxAliases {
		servers, err := z.nameServers(ctx, record.Name)
		if err != nil {
			return record.Name, err
		}
		var missing, aliases []string
		for _, server := range servers {
			if alias, err := server.verify(ctx, record); err != nil {
				missing = append(missing, fmt.Sprintf("%s (%v)", server.name, err))
			} else {
				aliases = append(aliases, alias)
			}
		}
		slices.Sort(aliases)
		switch aliases = slices.Compact(aliases); {
		case len(missing) > 0:
			return record.Name, fault.New(fault.Unavailable, "%s is missing at %s", record.Name, strings.Join(missing, ", "))
		case len(aliases) != 1:
			return record.Name, fault.New(fault.Unavailable, "the name servers of %s disagree about its CNAME record", record.Name)
		case aliases[0] == "":
			return record.Name, nil
		case servers[0].hasWildcard(ctx, record.Name, aliases[0]):
			return record.Name, fault.New(fault.Unavailable, "%s is missing: only a wildcard CNAME matches that name", record.Name)
		}
		record.Name = aliases[0]
	}
	return record.Name, fault.New(fault.Invalid, "the CNAME records at %s form a loop: correct them", record.Name)
}

// hasWildcard reports whether a name's CNAME comes from a wildcard instead of a delegation. A wildcard also matches a random sibling.
func (n nameServer) hasWildcard(ctx context.Context, name, alias string) bool {
	_, parent, _ := strings.Cut(name, ".")
	other, _ := n.verify(ctx, Record{Name: strings.ToLower(rand.Text()[:12]) + "." + parent}) // without a response, the CNAME is followed
	return other == alias
}

// verify returns nil if the server has the record or an alias. It ignores addresses that do not respond while another one does, because
// this machine may lack IPv6.
func (n nameServer) verify(ctx context.Context, record Record) (alias string, err error) {
	responded := false
	err = fault.New(fault.Unavailable, "no address")
	for _, address := range n.addresses {
		var records []dns.RR
		if records, err = query(ctx, address, record.Name, dns.TypeTXT); err != nil {
			continue
		}
		responded = true
		found, why := false, "no TXT record"
		for _, r := range records {
			switch r := r.(type) {
			case *dns.CNAME:
				found, alias = true, strings.ToLower(r.Target)
			case *dns.TXT:
				found, why = found || strings.Join(r.Txt, "") == record.Value, "only other values"
			}
		}
		if !found {
			return "", fault.New(fault.NotFound, "%s", why)
		}
	}
	if responded {
		return alias, nil
	}
	return "", err
}

// nameServers returns the servers of the closest zone that contains a name.
func (z zones) nameServers(ctx context.Context, name string) (servers []nameServer, err error) {
	for _, given := range z.NameServers {
		address, _ := serverAddress(given)
		servers = append(servers, nameServer{given, []string{address}})
	}
	// A top-level domain is not the user's zone.
	for zone := name; len(servers) == 0 && strings.Count(zone, ".") > 1; _, zone, _ = strings.Cut(zone, ".") {
		records, err := z.resolve(ctx, zone, dns.TypeNS)
		if err != nil {
			return nil, fmt.Errorf("find the name servers of %s: %w; --resolver selects another resolver", zone, err)
		}
		for _, r := range records {
			if ns, ok := r.(*dns.NS); ok {
				servers = append(servers, z.locate(ctx, ns.Ns))
			}
		}
	}
	if len(servers) == 0 {
		return nil, fault.New(fault.NotFound, "no DNS zone contains %s: check the name, or give its name servers with --name-server", name)
	}
	slices.SortFunc(servers, func(a, b nameServer) int { return strings.Compare(a.name, b.name) })
	return servers, nil
}

func (z zones) locate(ctx context.Context, host string) nameServer {
	server := nameServer{name: strings.TrimSuffix(host, ".")}
	for _, kind := range []uint16{dns.TypeAAAA, dns.TypeA} {
		records, _ := z.resolve(ctx, host, kind) // a server without an address is reported by verify
		for _, r := range records {
			if r.Header().Rrtype == kind {
				server.addresses = append(server.addresses, net.JoinHostPort(dns.Field(r, 1), strconv.Itoa(int(z.port(host)))))
			}
		}
	}
	return server
}

// resolve returns the response of the first resolver that works.
func (z zones) resolve(ctx context.Context, name string, kind uint16) (records []dns.RR, err error) {
	resolvers := []string{z.Resolver}
	if z.Resolver == "" {
		config, err := dns.ClientConfigFromFile("/etc/resolv.conf")
		if err != nil {
			return nil, err
		}
		resolvers = config.Servers
	}
	err = fault.New(fault.NotFound, "/etc/resolv.conf names no resolver")
	for _, resolver := range resolvers {
		address, _ := serverAddress(resolver)
		if records, err = query(ctx, address, name, kind); err == nil {
			break
		}
	}
	return records, err
}
