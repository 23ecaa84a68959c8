package native_test

import (
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
)

// Each attribute is tested with the releases of Ceph that have it.
func TestCopyKeepsOrRefusesUnlistedAttributes(t *testing.T) {
	cluster, release := realceph.Need(t), realceph.Release(t)
	b := newCopyBench(t, cluster, cluster.Credentials, "csi")
	set := func(dir, name, value string) { fatal(t, b.fs.SetXattr(b.root+dir, name, []byte(value), 0)) }
	set("", "ceph.quota.max_files", "1000")
	want := [][2]string{{"", "ceph.quota.max_files"}}
	if release >= 20 {
		fatal(t, b.fs.MakeDir(b.root+"/folded", 0o755))
		set("/folded", "ceph.dir.casesensitive", "0")
		fatal(t, b.fs.MakeDir(b.root+"/folded/Inner", 0o755))
		want = append(want, [2]string{"/folded", "ceph.dir.charmap"}, [2]string{"/folded/INNER", "ceph.dir.charmap"})
	}
	fatal(t, b.group.EnsureSnapshot(t.Context(), b.source, "s"))
	spec := b.newSpec(t)
	fatal(t, b.group.Copy(t.Context(), spec, &ceph.CopyProgress{}))
	b.wantQuota(t, spec, spec.Quota)
	fresh := mountAsAdmin(t, cluster)
	for _, w := range want {
		source, err := fresh.GetXattr(b.root+w[0], w[1])
		fatal(t, err)
		if got, err := fresh.GetXattr(spec.Path+w[0], w[1]); err != nil || string(got) != string(source) {
			t.Errorf("%s of %q: got %q, %v; want %q", w[1], w[0], got, err, source)
		}
	}
	if release < 18 {
		return
	}
	fatal(t, b.group.RemoveSnapshot(t.Context(), b.source, "s"))
	fatal(t, b.fs.MakeDir(b.root+"/secret", 0o755))
	set("/secret", "ceph.fscrypt.auth", "context")
	fatal(t, b.fs.SyncFs())
	fatal(t, b.group.EnsureSnapshot(t.Context(), b.source, "s"))
	spec = b.newSpec(t)
	if err := b.group.Copy(t.Context(), spec, &ceph.CopyProgress{}); !errors.Is(err, fault.Precondition) {
		t.Errorf("with an encrypted directory: %v", err)
	}
	b.wantQuota(t, spec, 0) // the copy does not count as complete
}
