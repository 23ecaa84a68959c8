package failover

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// scope says what a failover does with the tenants of a dead node.
type scope struct {
	fenced []*volume
	moved  []*pod
	kept   map[*pod]string // why each other pod stays
}

// scopeOf takes the reason for each volume that cannot be fenced.
func scopeOf(t tenants, unfenceable map[*volume]string) scope {
	s := scope{kept: map[*pod]string{}}
	for isChanged := true; isChanged; { // a pod that stays can keep those with which it shares a volume
		isChanged = false
		for _, p := range t.pods {
			if why := s.whyKept(p, unfenceable); why != "" && s.kept[p] == "" {
				s.kept[p], isChanged = why, true
			}
		}
	}
	isMoved := func(p *pod) bool { return s.kept[p] == "" }
	for _, p := range t.pods {
		if isMoved(p) {
			s.moved = append(s.moved, p)
		}
	}
	for _, v := range t.volumes {
		// Other nodes wait for the capabilities of a dead CephFS client, and a new MDS waits for its reconnect.
		blocksOthers := v.driver == storage.CephFS && !slices.ContainsFunc(v.pods, func(p *pod) bool { return p.whyItStays() != "" })
		if unfenceable[v] == "" && (blocksOthers || slices.ContainsFunc(v.pods, isMoved)) {
			s.fenced = append(s.fenced, v)
		}
	}
	return s
}

func (s scope) whyKept(p *pod, unfenceable map[*volume]string) string {
	why := p.whyNotReplaceable()
	if isOfDaemonSet(p) {
		why = cmp.Or(why, "it belongs to a DaemonSet")
	}
	if p.foreign != "" {
		why = cmp.Or(why, fmt.Sprintf("its volume %q is not Holdfast's", p.foreign))
	}
	for _, v := range p.volumes {
		if unfenceable[v] != "" {
			why = cmp.Or(why, "its PVC "+v.String()+" "+unfenceable[v])
		}
		for _, other := range v.pods {
			if other.whyItStays() != "" || s.kept[other] != "" && (v.driver == storage.RBD || !v.isShared) {
				why = cmp.Or(why, fmt.Sprintf("it shares the mount of %s with pod %s, which stays", v, other))
			}
		}
	}
	return why
}

func isOfDaemonSet(p *pod) bool {
	owner := metav1.GetControllerOf(p)
	return owner != nil && owner.Kind == "DaemonSet"
}
