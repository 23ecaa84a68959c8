package installation

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestPreferredKeyOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		version, err := config.ParseVersion(string(c.Answer(t, "version")))
		if err != nil {
			t.Fatal(err)
		}
		if wants, err := config.PreferredKey(c.Answer(t, "mon dump")); err != nil || wants != version.KeyType() {
			t.Errorf("Ceph %s wants keys of the type %s, %v", version, wants, err)
		}
	})
}
