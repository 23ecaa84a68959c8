package web

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// mirrorPeer is another cluster with its mirrors.
type mirrorPeer struct {
	statusapi.MirrorPeer
	Rows []mirrorRow
}

type mirrorRow struct {
	statusapi.Mirror
	Badge badge
}

// IsCopy reports whether this cluster has the standby copy.
func (r mirrorRow) IsCopy() bool { return r.Role == statusapi.MirrorCopy }

// Peers lists the mirrors by peer. A removed peer has no link.
func (v backupsView) Peers() (list []mirrorPeer) {
	for _, p := range v.MirrorPeers {
		list = append(list, mirrorPeer{MirrorPeer: p})
	}
	for _, m := range v.Mirrors {
		i := slices.IndexFunc(list, func(p mirrorPeer) bool { return p.Name == m.Peer })
		if i < 0 {
			i, list = len(list), append(list, mirrorPeer{MirrorPeer: statusapi.MirrorPeer{Name: m.Peer}})
		}
		list[i].Rows = append(list[i].Rows, mirrorRow{m, v.badge(v.mirrorState(m))})
	}
	return list
}

func (v backupsView) mirrorState(m statusapi.Mirror) (tone, key string) {
	switch {
	case v.Lost != "":
		return unknown, "state.unknown"
	case m.Diverged:
		return bad, "code.HF-MIRROR-DIVERGED"
	case m.Error != "":
		return bad, "backup.failed"
	case m.Late, m.Note != "":
		return careful, "backup.late"
	case m.Locked:
		return careful, "code.HF-MIRROR-LOCKED"
	case m.Released:
		return careful, "code.HF-MIRROR-RELEASED"
	case m.Stalled:
		return careful, "mirror.stalled"
	case m.Percent != nil:
		return busy, "backup.running"
	case m.Complete.IsZero():
		return careful, "mirror.incomplete"
	}
	return fine, "mirror.current"
}
