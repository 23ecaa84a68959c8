package pools

import (
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// ErrTooFewDomains is the cause of an error if the CRUSH map has too few hosts, racks or zones for a pool's copies.
var ErrTooFewDomains = errors.New("too few failure domains")

// tooFewDomainsError returns the error for a pool that needs more failure domains than exist. The message suggests the given alternative to
// adding more failure domains.
func tooFewDomainsError(pool, domain string, a *placement.Advice, instead string) error {
	what, have := "copies", a.Inventory.Count(domain)
	if a.Type == "erasure" {
		what = "shards"
	}
	problem := fmt.Sprintf("the CRUSH map has only %d: add %ss with OSDs", have, domain)
	if have == 0 {
		problem = hostsOutside(domain)
	}
	return fault.New(fault.Precondition, "%w for pool %s: %d %s need %d %ss, but %s. Alternatively, %s",
		ErrTooFewDomains, pool, a.Size, what, a.Size, domain, problem, instead)
}

func hostsOutside(domain string) string {
	return fmt.Sprintf("some hosts are not in a %s: move them into one (with node labels on Kubernetes, otherwise with "+
		"`ceph osd crush add-bucket` and `ceph osd crush move`)", domain)
}

// checkNewDomain rejects a new pool if its policies name a failure domain that cannot be satisfied. The caller passes that domain, or "" if
// the policies name none.
func checkNewDomain(pool, named string, a *placement.Advice) error {
	if named == "" || named == a.Domain {
		return nil
	}
	return tooFewDomainsError(pool, named, a, fmt.Sprintf("request the failure domain %s, and accept that the loss of one %s can lose data",
		a.Domain, named))
}

// checkMoreCopies refuses more copies than a pool's rule can place.
func (w world) checkMoreCopies(p *osdmap.Pool, a *placement.Advice) error {
	domain, _ := w.spread(w.rule(p))
	if have := a.Inventory.Count(domain); !p.Erasure() && a.Size > p.Size && have < a.Size {
		return tooFewDomainsError(p.Name, domain, a, fmt.Sprintf("keep %d copies; the pool is unchanged", p.Size))
	}
	return nil
}
