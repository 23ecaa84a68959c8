package acme

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// The net package cannot be used here: it does not reveal which name a returned record belongs to, and applies /etc/hosts and search
// domains.

const queryTimeout = 3 * time.Second

// query returns the records of a name in one server's response. A name that does not exist has none.
// Address records are returned whatever name they belong to; other records of a CNAME's target are not.
func query(ctx context.Context, server, name string, kind uint16) ([]dns.RR, error) {
	if _, isName := dns.IsDomainName(name); !isName {
		return nil, fault.New(fault.Invalid, "%q is not a DNS name", name)
	}
	question := new(dns.Msg).SetQuestion(name, kind)
	response, _, err := (&dns.Client{Timeout: queryTimeout}).ExchangeContext(ctx, question, server)
	if response != nil && response.Truncated {
		response, _, err = (&dns.Client{Net: "tcp", Timeout: queryTimeout}).ExchangeContext(ctx, question, server)
	}
	switch {
	case err != nil:
		return nil, fault.New(fault.Unavailable, "no response from %s", server)
	case response.Rcode != dns.RcodeSuccess && response.Rcode != dns.RcodeNameError:
		return nil, fault.New(fault.Unavailable, "query %s at %s: the server responds with %s", name, server, dns.RcodeToString[response.Rcode])
	}
	return slices.DeleteFunc(response.Answer, func(r dns.RR) bool {
		h := r.Header()
		return !strings.EqualFold(h.Name, name) && h.Rrtype != dns.TypeA && h.Rrtype != dns.TypeAAAA
	}), nil
}
