package controller_test

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestAnAdoptedVolumeIsLostUnlessCephCSIHasDeletedIt(t *testing.T) {
	both(t, func(t *testing.T, b *bench) {
		v, c := b.legacy(t, nil), b.fake.Connect()
		b.used(t, v.id)
		if b.driver == storage.CephFS {
			b.must(t, c.Subvolumes("cephfs", "csi").Remove(t.Context(), oldImage))
		} else {
			b.must(t, c.Images("rbd", "").Remove(t.Context(), oldImage))
		}
		later := b.patient(t)
		if found := later.orphans(t); len(found) != 1 || !found[0].Lost || later.Orphans.Summary().Lost != 1 {
			t.Errorf("with its entry in ceph-csi's journal: %+v", found)
		}
		b.must(t, c.Omaps(v.pool, v.namespace).Remove(t.Context(), "csi.volume."+oldUUID))
		if found := later.orphans(t); len(found) != 1 || found[0].Lost || later.Orphans.Summary().Lost != 0 {
			t.Errorf("after ceph-csi has removed the entry: %+v", found)
		}
	})
}
