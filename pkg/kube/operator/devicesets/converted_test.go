package devicesets

import (
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/convert/converttest"
)

func TestConvertedClaimsAreLargeEnough(t *testing.T) {
	converttest.Outputs(t, "CephCluster", func(cluster *v1alpha1.CephCluster) (err error) {
		if template := cluster.Spec.Mon.ClaimTemplate; template != nil {
			err = checkRequest(*template)
		}
		for _, set := range cluster.Spec.Storage.DeviceSets {
			for _, template := range set.VolumeClaimTemplates {
				err = errors.Join(err, checkRequest(template))
			}
		}
		return err
	})
}
