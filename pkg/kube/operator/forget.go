package operator

import (
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

// stateOwner names the CephCluster that the operator's state belongs to. A second CephCluster of the namespace never owns it.
type stateOwner struct {
	mu   sync.Mutex
	name client.ObjectKey
	uid  types.UID
	// isDeleted is set after the deletion. Running jobs may still store results, so the next cluster clears the state again.
	isDeleted bool
}

// claimState drops the state of an earlier CephCluster, which may have been replaced between two reconciles.
func (c *clusterReconciler) claimState(cluster *v1alpha1.CephCluster) {
	c.owner.mu.Lock()
	defer c.owner.mu.Unlock()
	if c.owner.uid != "" && c.owner.uid != cluster.UID {
		c.dropState(c.owner.name, true)
	}
	c.owner.name, c.owner.uid, c.owner.isDeleted = client.ObjectKeyFromObject(cluster), cluster.UID, false
}

// forget drops everything about a deleted CephCluster, so that none of it shows in the next one.
func (c *clusterReconciler) forget(name client.ObjectKey) {
	c.owner.mu.Lock()
	defer c.owner.mu.Unlock()
	isOwner := c.owner.name == name && !c.owner.isDeleted
	c.owner.isDeleted = c.owner.isDeleted || isOwner
	c.dropState(name, isOwner)
}

// dropState drops the state of a name, and for the owner also the state that exists only once. The caller holds owner.mu.
func (c *clusterReconciler) dropState(name client.ObjectKey, isOwner bool) {
	c.observer.Forget(name)
	c.notifiers.Forget(name)
	c.ui.Forget(name.Name)
	c.waiting.set(name, nil)
	c.ownChecks.Delete(name.Name)
	c.lostVolumes.Delete(name.Name)
	if !isOwner {
		return
	}
	c.absences.Reset()
	c.jobs.ForgetAll()
	for _, part := range []interface{ Forget() }{c.workloads, c.problems, c.certificates, c.keys, c.disruption} {
		part.Forget()
	}
	for _, warnings := range []*observe.Warnings{&c.moduleWarnings, &c.configWarnings, &c.topology.warnings, &c.topology.moves} {
		warnings.Set("", nil)
	}
}
