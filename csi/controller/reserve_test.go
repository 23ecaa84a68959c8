package controller_test

import (
	"errors"
	"strconv"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/request/parameter"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

func TestSnapshotsOfUsersLeaveAReserve(t *testing.T) {
	for driver, limit := range map[storage.Driver]int{storage.CephFS: 100, storage.RBD: 450} {
		b := newBench(t, driver, cephtest.NewFake())
		v := b.make(t, "v")
		take := func(i int) error {
			request := b.snapshotRequest(strconv.Itoa(i), v.GetVolumeId())
			request.Parameters = map[string]string{"csi.storage.k8s.io/" + parameter.LeaveReserve: "true"}
			_, err := b.CreateSnapshot(t.Context(), request)
			return err
		}
		for i := range limit - parameter.ReservedSnapshots {
			must(t, take(i))
		}
		if err := take(limit); !errors.Is(err, fault.Exhausted) {
			t.Errorf("%s: got %v", driver, err)
		}
		must(t, take(0))
		b.snapshot(t, "for a backup", v)
	}
}
