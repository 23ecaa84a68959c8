package nodetest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// crashed holds the details of a volume that the test needs again after the machine has crashed.
type crashed struct {
	ID, Image, Staging string
	Context            map[string]string
}

// CrashPrepare stages and publishes a volume and writes to it. The caller then crashes the machine; env.Dir must survive the crash.
func CrashPrepare(t *testing.T, env Env) {
	b := openBench(t, env)
	v := b.imageVolume(384 * storage.MiB)
	b.must(v.stage(t.Context(), b.rbd, mountCap("xfs", multi)))
	target := b.path("pod")
	b.must(v.publish(t.Context(), b.rbd, mountCap("xfs", multi), target, false))
	store(b, filepath.Join(target, "지속 💾"), "살아남다")
	data, err := json.Marshal(crashed{v.id, v.image, v.staging, v.context})
	b.must(err)
	b.must(os.WriteFile(filepath.Join(env.Dir, "crashed.json"), data, 0o600))
}

// CrashRecover stages the volume from CrashPrepare again, after the machine has crashed and rebooted.
func CrashRecover(t *testing.T, env Env) {
	b := openBench(t, env)
	data, err := os.ReadFile(filepath.Join(env.Dir, "crashed.json"))
	b.must(err)
	var c crashed
	b.must(json.Unmarshal(data, &c))
	v := &volume{b: b, id: c.ID, image: c.Image, staging: c.Staging, context: c.Context}
	target := b.path("pod")
	b.must(v.unpublish(t.Context(), b.rbd, target)) // as kubelet does for a deleted pod
	b.must(v.stage(t.Context(), b.rbd, mountCap("xfs", multi)))
	b.must(v.publish(t.Context(), b.rbd, mountCap("xfs", multi), target, false))
	if data, err := os.ReadFile(filepath.Join(target, "지속 💾")); err != nil || string(data) != "살아남다" {
		t.Errorf("after the crash: %q, %v", data, err)
	}
	b.must(v.unpublish(t.Context(), b.rbd, target))
	b.must(v.unstage(t.Context(), b.rbd))
	b.unwatched(v)
	b.must(b.images().Remove(t.Context(), v.image))
}
