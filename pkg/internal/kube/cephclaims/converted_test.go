package cephclaims

import (
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/internal/kube/rookconvert/converttest"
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
