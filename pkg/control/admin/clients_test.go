package admin

import (
	"maps"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestARevocationCheckReportsUnknownMountsAndOpenConnections(t *testing.T) {
	const client = config.Client("laptop")
	dump := `{"epoch": 1, "blocklist": {"192.0.2.2:0/7": "2030-01-01T00:00:00.000000+0000"}}`
	fake, c := cephtest.NewFake(), newMonitors(map[string]string{"osd dump": dump})
	c.Cluster = fake.Connect()
	note := fence.Note{Version: 1, Node: "n1", Unknown: "kernel"}
	if _, err := fence.Notes(c, client.Namespace()).Write(t.Context(), "mount", nil, note); err != nil {
		t.Fatal(err)
	}
	if _, unknown, err := notBlocklisted(t.Context(), c, client, nil, nil); err != nil || !slices.Equal(unknown, []string{"n1"}) {
		t.Errorf("the nodes with unknown mounts are %q: %v", unknown, err)
	}

	address, err := ceph.ParseClient("192.0.2.1:0/7")
	if err != nil {
		t.Fatal(err)
	}
	blocked, err := blocklisted(t.Context(), c)
	if err != nil || len(blocked) != 1 {
		t.Fatalf("the blocklist is %v: %v", blocked, err)
	}
	open := slices.AppendSeq([]ceph.ClientAddress{address}, maps.Keys(blocked))
	fake.Hook(func(string) error { return fault.Unavailable })
	if left, _, err := notBlocklisted(t.Context(), c, client, open, blocked); err == nil || !slices.Equal(left, open[:1]) {
		t.Errorf("without OSDs, the open connections are %v: %v", left, err)
	}
}
