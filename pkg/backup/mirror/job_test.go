package mirror

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/volumes"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// failingController fails the deletions of snapshots in turn, and every probe.
type failingController struct {
	Controller

	deletions []error
}

func (c *failingController) DeleteSnapshot(context.Context, csiclient.Snapshot) (err error) {
	err, c.deletions = c.deletions[0], c.deletions[1:]
	return err
}

func (*failingController) Probe(context.Context) error { return fault.Denied }

func TestExpiryReportsAFailedDeletionUnlessTheSnapshotIsInUse(t *testing.T) {
	fake, ctx := cephtest.NewFake(), t.Context()
	fake.AddPool(record.Pool)
	c := fake.Connect()
	csi := &failingController{deletions: []error{fault.Precondition, fault.Denied, nil, fault.Busy, nil}}
	j := &job{access: &access{New(Config{Now: time.Now}).shared, newStore(c, "test"), volumes.Cluster{Ceph: c}, csi, nil}}
	j.m.ID = "a"
	records := record.NewStore(c.Objects(record.Pool, record.Namespace(storage.RBD, "")+record.SnapshotSuffix), "test")
	for _, name := range []string{"cloned", "failing", "unused"} {
		_, held, err := records.Create(ctx, volumeid.Hash(storage.RBD, record.KindSnapshot, name),
			&record.Record{Version: 1, Name: name, Kind: record.KindSnapshot, Driver: storage.RBD, State: record.Ready})
		if err != nil {
			t.Fatal(err)
		}
		held.Release(ctx)
		j.m.Points = append(j.m.Points, point{Name: name})
	}
	j.m.Points = append(j.m.Points, point{Name: "newest", Key: "k", Snapshot: "s", Common: true}, point{Name: "being sent"})
	if err := j.create(ctx, j.m); err != nil {
		t.Fatal(err)
	}
	for _, want := range []struct {
		failure string
		left    int
	}{{"delete snapshot failing: " + fault.Denied.Error(), 4}, {"", 3}} {
		if err := j.deleteSuperseded(ctx); err != nil || j.describe(view{index: index{Peers: []peerState{{}}}}, j.m).Error != want.failure ||
			len(j.m.Points) != want.left {
			t.Fatalf("%v: %+v", err, j.m)
		}
	}
}

func TestConnectingFailsWithoutThePeersCSIServices(t *testing.T) {
	x := &session{&access{shared: New(Config{}).shared, csi: &failingController{}}}
	if _, err := x.hello(t.Context(), peerState{}, true); !errors.Is(err, fault.Denied) {
		t.Error(err)
	}
}
