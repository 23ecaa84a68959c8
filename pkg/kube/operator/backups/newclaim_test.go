package backups

import (
	"maps"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

func TestARestoredClaimGetsItsLabelsBack(t *testing.T) {
	type labels = map[string]string
	s := restore{object: &v1alpha1.VolumeRestore{}}
	s.object.Status.Backup = &v1alpha1.FoundBackup{Volume: "data", Claim: originalClaim(backup.Claim{
		Labels: labels{"backup": "yes", "app.kubernetes.io/instance": "shop", "holdfast.io/cluster": "ceph"},
	})}
	for _, c := range []struct {
		name        string
		given, want labels
	}{
		{"data", nil, labels{"backup": "yes", "app.kubernetes.io/instance": "shop"}},
		{"copy", nil, labels{"backup": "yes"}},
		{"data", labels{"a": "b"}, labels{"a": "b"}},
	} {
		s.object.Spec.Claim = v1alpha1.RestoredClaim{Name: c.name, Labels: c.given}
		if got := s.claimLabels(); !maps.Equal(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
