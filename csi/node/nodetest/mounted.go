package nodetest

import (
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// WhileMounted stages a volume of each driver on the node "n1", and checks that both accept synced writes before and after an action.
func WhileMounted(t *testing.T, env Env, action func()) {
	b := newBench(t, env)
	image, directory := b.imageVolume(64*storage.MiB), b.directoryVolume(64*storage.MiB)
	b.must(image.stage(t.Context(), b.rbd, mountCap("ext4", multi)))
	b.must(image.publish(t.Context(), b.rbd, mountCap("ext4", multi), b.path("image"), false))
	b.must(directory.stage(t.Context(), b.cephfs, mountCap("", multi)))
	b.must(directory.publish(t.Context(), b.cephfs, mountCap("", multi), b.path("directory"), false))
	write := func(name string) {
		store(b, filepath.Join(b.path("image"), name), name)
		store(b, filepath.Join(b.path("directory"), name), name)
	}
	write("before")
	action()
	write("after")
	b.must(image.unpublish(t.Context(), b.rbd, b.path("image")))
	b.must(image.unstage(t.Context(), b.rbd))
	b.must(directory.unpublish(t.Context(), b.cephfs, b.path("directory")))
	b.must(directory.unstage(t.Context(), b.cephfs))
}
