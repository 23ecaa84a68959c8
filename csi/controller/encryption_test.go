package controller_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/luks"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// encrypted changes r to request an encrypted volume.
func encrypted(r *csi.CreateVolumeRequest) *csi.CreateVolumeRequest {
	r.Parameters["encrypted"] = "true"
	r.Secrets = maps.Clone(r.GetSecrets())
	r.Secrets[kms.Passphrase] = "correct horse"
	return r
}

func TestHeaderOfAnEncryptedVolumeIsAddedToItsImage(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	plain := b.request("v", storage.GiB)
	plain.Parameters["encrypted"] = "true"
	_, err := b.CreateVolume(t.Context(), plain)
	wantClass(t, err, fault.Denied)
	if !strings.Contains(err.Error(), kms.Passphrase) {
		t.Errorf("the error does not name the secret: %v", err)
	}
	v := b.mustCreate(t, encrypted(b.request("v", storage.GiB)))
	if v.GetCapacityBytes() != int64(storage.GiB) || v.GetVolumeContext()["encrypted"] != "true" {
		t.Fatalf("volume %v", v)
	}
	s := b.snapshot(t, "s", v)
	copied := b.mustCreate(t, encrypted(b.copyRequest("c", 2*storage.GiB, s.GetSnapshotId(), "")))
	b.grow(t, v.GetVolumeId(), 3*storage.GiB)
	images := b.fake.Connect().Images("rbd", "")
	for id, want := range map[string]storage.Bytes{v.GetVolumeId(): 3 * storage.GiB, copied.GetVolumeId(): 2 * storage.GiB} {
		name := "hf-" + id[strings.LastIndex(id, ".")+1:]
		info, err := images.Info(t.Context(), name)
		b.must(t, err)
		meta, err := images.Metadata(t.Context(), name)
		b.must(t, err)
		if info.Size != want+luks.HeaderSize || meta[kms.ImageMetadata] == "" {
			t.Errorf("image %s has %d bytes and metadata %v, want %d and a wrapped key", name, info.Size, meta, want+luks.HeaderSize)
		}
	}
	_, err = b.CreateVolume(t.Context(), b.copyRequest("d", 2*storage.GiB, s.GetSnapshotId(), ""))
	wantClass(t, err, fault.Invalid) // the copy is not encrypted, but its source is
}

func TestCloneRetryAfterSourceGrewHasCurrentSource(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	v := b.mustCreate(t, encrypted(b.request("v", storage.GiB)))
	copied := encrypted(b.copyRequest("c", 5*storage.GiB, "", v.GetVolumeId()))
	b.fake.Hook(func(op string) error {
		if strings.HasPrefix(op, "Images.CreateSnapshot") {
			return fault.New(fault.Unavailable, "injected")
		}
		return nil
	})
	wantClass(t, b.create(t, copied), fault.Unavailable)
	b.fake.Hook(nil)
	b.grow(t, v.GetVolumeId(), 3*storage.GiB)
	c := b.mustCreate(t, copied)
	want := []ceph.Extent{{Offset: uint64(3*storage.GiB + luks.HeaderSize), Length: 4 << 10}} // the fake's smallest extent
	if diff := cmp.Diff(want, b.behindFirstGiB(t, c)); diff != "" {
		t.Errorf("written behind the first GiB (-want +got): %s", diff)
	}
}

// behindFirstGiB returns the written extents of a volume's image beyond the first GiB.
func (b *bench) behindFirstGiB(t *testing.T, v *csi.Volume) (written []ceph.Extent) {
	t.Helper()
	image, images := v.GetVolumeContext()["image"], b.fake.Connect().Images("rbd", "")
	b.must(t, images.CreateSnapshot(t.Context(), image, "now"))
	b.must(t, images.Diff(t.Context(), image, "", "now", uint64(storage.GiB), 0, func(e ceph.Extent) error {
		written = append(written, e)
		return nil
	}))
	return written
}

// librbd requires the copy to have its own RADOS object beyond the end of the source; see csi/rbd/encryption.go.
func TestEncryptedCloneGrowsAfterAnyInterruption(t *testing.T) {
	for _, stop := range []string{"Images.Info", "Images.Grow", "Images.Write"} {
		b := newBench(t, storage.RBD, cephtest.NewFake())
		v := b.mustCreate(t, encrypted(b.request("v", storage.GiB)))
		c := b.mustCreate(t, encrypted(b.copyRequest("c", storage.GiB, "", v.GetVolumeId())))
		image, images := c.GetVolumeContext()["image"], b.fake.Connect().Images("rbd", "")
		b.fake.Hook(func(op string) error {
			if strings.HasPrefix(op, stop) {
				return fault.New(fault.Unavailable, "injected")
			}
			return nil
		})
		wantClass(t, b.expand(t, c.GetVolumeId(), 2*storage.GiB), fault.Unavailable)
		b.fake.Hook(nil)
		size, err := images.Size(t.Context(), image)
		b.must(t, err)
		if most := storage.GiB + luks.HeaderSize + luks.BlockSize; size > most {
			t.Errorf("cut off at %s the image has %d bytes, and a file system could use more than %d", stop, size, most)
		}
		if size > storage.GiB+luks.HeaderSize { // a user of the raw device writes to its end
			b.must(t, images.Write(t.Context(), image, uint64(size-luks.BlockSize), []byte("data")))
			b.fake.Hook(func(op string) error {
				if strings.HasPrefix(op, "Images.Write") {
					t.Errorf("cut off at %s, %s replaces what was written since", stop, op)
				}
				return nil
			})
		}
		b.grow(t, c.GetVolumeId(), 2*storage.GiB)
		b.fake.Hook(nil)
		want := []ceph.Extent{{Offset: uint64(storage.GiB + luks.HeaderSize), Length: 4 << 10}}
		if diff := cmp.Diff(want, b.behindFirstGiB(t, c)); diff != "" {
			t.Errorf("cut off at %s: written behind the source's end (-want +got): %s", stop, diff)
		}
	}
}
