package native_test

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
)

// directly returns a client that may create subvolumes without the manager.
func directly(t *testing.T) (realceph.Cluster, ceph.Cluster) {
	t.Helper()
	cluster := realceph.Need(t)
	dialer := native.NewDialer()
	t.Cleanup(dialer.Close)
	c, err := dialer.Dial(t.Context(), cluster.Entry.Endpoint(), cluster.Credentials)
	fatal(t, err)
	return cluster, c
}

// To the manager, a directly created subvolume must look exactly like one that the manager created. This must hold even if the manager is
// queried during the creation. If it saw a half-created subvolume, it would permanently treat it as having an old layout.
func TestADirectSubvolumeIsAsTheManagersOwn(t *testing.T) {
	cluster, c := directly(t)
	cephtest.DirectConformance(t, c)
	group, name := c.Subvolumes("cephfs", "csi"), "hf-direct-"+rand.Text()
	spec := ceph.SubvolumeSpec{Size: storage.GiB, Mode: 0o777}
	fatal(t, group.Create(t.Context(), name+"-its", spec))

	created, where := make(chan error), map[string]string{}
	go func() {
		var err error
		for i := 0; i < 20 && err == nil; i++ {
			each := fmt.Sprintf("%s-%d", name, i)
			where[each], err = group.CreateDirectly(t.Context(), each, spec)
		}
		created <- err
	}()
	for done := false; !done; {
		names, err := group.List(t.Context())
		fatal(t, err)
		for _, n := range names {
			// other tests' subvolumes may disappear
			if _, err := group.Snapshots(t.Context(), n); !errors.Is(err, fault.NotFound) || strings.HasPrefix(n, name) {
				fatal(t, err)
			}
		}
		select {
		case err := <-created:
			fatal(t, err)
			done = true
		default:
		}
	}
	told := func(name string) map[string]string {
		var all map[string]any
		fatal(t,
			json.Unmarshal([]byte(cluster.Tool(t, "ceph", "fs", "subvolume", "info", "cephfs", name, "--group_name", "csi", "-f", "json")), &all))
		texts := map[string]string{}
		for key, value := range all {
			texts[key] = fmt.Sprint(value)
		}
		if path.Dir(texts["path"]) != "/volumes/csi/"+name || where[name] != "" && texts["path"] != where[name] {
			t.Errorf("%s is at %s, and was said to be at %s", name, texts["path"], where[name])
		}
		for _, own := range []string{"path", "atime", "ctime", "mtime", "created_at"} {
			delete(texts, own)
		}
		return texts
	}
	its := told(name + "-its")
	for each := range where {
		if ours := told(each); !maps.Equal(ours, its) {
			t.Errorf("%s is %v\nthe manager's own %v", each, ours, its)
		}
		fatal(t, group.Remove(t.Context(), each))
	}
	fatal(t, group.Remove(t.Context(), name+"-its"))
}
