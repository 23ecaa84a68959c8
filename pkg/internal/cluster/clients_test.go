package cluster

import (
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

func TestARevocationCheckReportsUnknownMountsAndOpenConnections(t *testing.T) {
	const client = daemon.Client("laptop")
	fake, c := cephtest.NewFake(), newMonitors(map[string]string{"osd dump": `{"epoch": 1}`})
	c.Cluster = fake.Connect()
	note := fence.Note{Version: 1, Node: "n1", Unknown: "kernel"}
	if _, err := fence.NotesOf(c, client.Namespace()).Write(t.Context(), "mount", nil, note); err != nil {
		t.Fatal(err)
	}
	if _, unknown, err := notBlocklisted(t.Context(), c, client, nil); err != nil || !slices.Equal(unknown, []string{"n1"}) {
		t.Errorf("the nodes with unknown mounts are %q: %v", unknown, err)
	}

	address, err := ceph.ParseClient("192.0.2.1:0/7")
	if err != nil {
		t.Fatal(err)
	}
	open := []ceph.ClientAddress{address}
	fake.Hook(func(string) error { return fault.Unavailable })
	if left, _, err := notBlocklisted(t.Context(), c, client, open); err == nil || !slices.Equal(left, open) {
		t.Errorf("without OSDs, the open connections are %v: %v", left, err)
	}
}
