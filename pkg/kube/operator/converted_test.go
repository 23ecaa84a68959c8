package operator

import (
	"errors"
	"fmt"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/convert/converttest"
)

func TestConvertedClustersAreValid(t *testing.T) {
	converttest.Outputs(t, "CephCluster", func(cluster *v1alpha1.CephCluster) error {
		wanted, err := optionsOf(cluster.Spec)
		for _, section := range wanted {
			for name := range section {
				if reservedOptions[name] != "" {
					err = fmt.Errorf("the option %s is reserved", name)
				}
			}
		}
		_, disks := agentSelection(cluster, decide.Node{Name: "n1"}, true)
		return errors.Join(err, disks, checkRanges(cluster.Spec.Network.Ranges()), checkFamily(cluster.Spec.Network, nil, nil))
	})
}
