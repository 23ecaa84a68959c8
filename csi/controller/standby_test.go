package controller_test

import (
	"errors"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestNewestSnapshotOfAStandbyCopyIsDeletedOnlyAfterItsVolume(t *testing.T) {
	both(t, func(t *testing.T, b *bench) {
		request := b.copyRequest("copy", storage.GiB, "", "")
		request.VolumeContentSource = nil
		request.Parameters[volumeid.StandbyCopy], request.Parameters[volumeid.NewestCopy] = "mirror", "newest"
		v, ids := b.mustCreate(t, request), map[string]string{}
		for _, name := range []string{"older", "newest"} {
			response, err := b.CreateSnapshot(t.Context(), &csi.CreateSnapshotRequest{
				Name: name, SourceVolumeId: v.GetVolumeId(), Parameters: map[string]string{volumeid.StandbyCopy: "mirror"},
			})
			b.must(t, err)
			ids[name] = response.GetSnapshot().GetSnapshotId()
		}
		b.must(t, b.dropSnapshot(t, ids["older"]))
		if err := b.dropSnapshot(t, ids["newest"]); !errors.Is(err, fault.Precondition) {
			t.Fatal(err)
		}
		b.must(t, b.remove(t, v.GetVolumeId()))
		b.must(t, b.dropSnapshot(t, ids["newest"]))
	})
}
