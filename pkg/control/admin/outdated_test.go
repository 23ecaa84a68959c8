//go:build linux

package admin_test

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
)

func TestNodesWithOutdatedMountsAreThoseWithAnEarlierHelper(t *testing.T) {
	c, now := cephtest.NewFake().Connect(), time.Now()
	for node, change := range map[string]func(*fence.Note){
		"old-fuse": func(*fence.Note) {},
		"old-loop": func(n *fence.Note) { n.Clients[0].Mounter = attach.FuseLoop },
		"kernel":   func(n *fence.Note) { n.Clients[0].Mounter = attach.KernelFS },
		"new":      func(n *fence.Note) { n.Current = true },
		"fenced":   func(n *fence.Note) { n.Fenced = &now },
	} {
		note := fence.NewNote(storage.CephFS, fence.NodeOf(node), "volume", "boot", "", "", now)
		note.Clients = []fence.Client{{Address: "10.0.0.1:0/1", Mounter: attach.UserFS}}
		change(&note)
		if _, err := fence.Notes(c, "").Write(t.Context(), fence.Name(note.Node, note.Volume), nil, note); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := admin.NodesWithOutdatedMounts(t.Context(), c); err != nil || !slices.Equal(got, []string{"old-fuse", "old-loop"}) {
		t.Errorf("got %v, %v", got, err)
	}
}
