package check

import (
	"encoding/json"
	"regexp"
	"slices"
)

type networkPolicy struct {
	Metadata struct{ Name string }
	Spec     struct {
		Ingress, Egress []struct {
			From, To []struct{ PodSelector json.RawMessage }
		}
	}
}

var rooksDaemon = regexp.MustCompile(`"rook-ceph-(mon|mgr|osd|mds|rgw)"`)

func (p networkPolicy) namesRooksDaemons() bool {
	for _, rule := range slices.Concat(p.Spec.Ingress, p.Spec.Egress) {
		for _, peer := range slices.Concat(rule.From, rule.To) {
			if rooksDaemon.Match(peer.PodSelector) {
				return true
			}
		}
	}
	return false
}
