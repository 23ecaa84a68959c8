package mirror

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/mirror/volumes"
	"github.com/holdfast-storage/holdfast/pkg/storage"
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

func (*failingController) Probe(context.Context) error { return fault.Unavailable }

func TestExpiryReportsAFailedDeletionUnlessTheSnapshotIsInUse(t *testing.T) {
	fake, ctx := cephtest.NewFake(), t.Context()
	fake.AddPool(record.Pool)
	c := fake.Connect()
	csi := &failingController{deletions: []error{fault.Precondition, fault.Denied, nil}}
	j := &job{session: &session{store: newStore(c, "test"), Service: &Service{}, volumes: volumes.Cluster{Ceph: c}, csi: csi}}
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
	if err := j.create(ctx, j.m); err != nil {
		t.Fatal(err)
	}
	err := j.deleteUnlessUsed(ctx, func(point) bool { return true })
	if !errors.Is(err, fault.Denied) || strings.Contains(err.Error(), "cloned") || len(j.m.Points) != 2 {
		t.Errorf("%v; the remaining snapshots are %+v", err, j.m.Points)
	}
}

func TestConnectingFailsWithoutThePeersCSIServices(t *testing.T) {
	x := &session{csi: &failingController{}}
	if _, err := x.hello(t.Context(), peerState{}, false); !errors.Is(err, fault.Unavailable) {
		t.Error(err)
	}
}
