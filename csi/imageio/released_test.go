package imageio_test

import (
	"testing"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// TestAnImportThatTheReleasedVersionBeganIsGoneOnWith uses the progress record that the released version left in the metadata of a partly
// imported image.
func TestAnImportThatTheReleasedVersionBeganIsGoneOnWith(t *testing.T) {
	b, r := newBed(t), request()
	err := b.images.Create(t.Context(), r.Name.Image+".partial", ceph.ImageSpec{Size: size, Metadata: map[string]string{
		"holdfast.import": `{"source":"disk.vmdk","size":10485760,"mark":{"up_to":4194304,"digest":"ab12"}}`,
	}})
	if err != nil {
		t.Fatal(err)
	}
	session, mark := b.begin(t, r)
	defer session.Close()
	if want := (volumeapi.ImageMark{UpTo: 4 << 20, Digest: "ab12"}); mark != want {
		t.Errorf("it goes on at %+v, and was at %+v", mark, want)
	}
}
