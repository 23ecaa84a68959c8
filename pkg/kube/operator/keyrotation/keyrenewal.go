// Package keyrotation renews the Ceph keys of a cluster's daemons and CSI services.
package keyrotation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config/csiuser"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// Renewal carries out spec.security.cephx. It needs no journal: the monitors have the keys, and each Deployment has its generation.
type Renewal struct {
	*Controller

	cluster client.ObjectKey
	id      identity.Identity
}

// Controller has what the reconciles and the background jobs of all renewals share.
type Controller struct {
	client.Client
	Log       *slog.Logger
	Observer  *observe.Observer
	Jobs      *observe.Jobs
	Workloads *workloads.Controller
	Ceph      config.Version // of the operator's image

	// changing is held from reading the monitors' keys until they are in the Secret, so that an older reading never overwrites a newer one.
	changing sync.Mutex
	// published is the generation of the CSI users that the CSI services' Secrets have.
	published atomic.Int64

	mu sync.Mutex
	// checked is the request that the monitors are ready for, and admitted the one that restarting daemons follow now.
	checked, admitted daemonKeyRequest
	unused            unusedGenerations
	warnings          observe.Warnings
}

// Of returns the renewal of a cluster's keys.
func (c *Controller) Of(cluster client.ObjectKey, id identity.Identity) Renewal {
	return Renewal{c, cluster, id}
}

// MarkPublished records that the CSI services' Secrets have a generation of the CSI users.
func (c *Controller) MarkPublished(generation int64) { c.published.Store(generation) }

// SpecOf returns spec.security.cephx, or its zero value.
func SpecOf(cluster *v1alpha1.CephCluster) v1alpha1.CephXSpec {
	if cluster.Spec.SecuritySettings == nil {
		return v1alpha1.CephXSpec{}
	}
	return cluster.Spec.SecuritySettings.CephX
}

func wantedGeneration(r v1alpha1.KeyRenewal) int64 {
	if r.KeyRotationPolicy != v1alpha1.KeyGenerationPolicy {
		return 0
	}
	return r.KeyGeneration
}

// StartAt spares the daemons of a new cluster a restart, because their keys are new.
func (k Renewal) StartAt(ctx context.Context, spec v1alpha1.CephXSpec, isNew bool) (identity.Identity, error) {
	wanted := wantedGeneration(spec.Daemon.KeyRenewal)
	if !isNew || wanted <= k.id.Renewed.DaemonGeneration {
		return k.id, nil
	}
	k.id.Renewed.DaemonGeneration = wanted
	return k.id, k.Workloads.ApplyObject(ctx, k.id.RenewedKeysSecret())
}

// Reconcile starts the work that needs Ceph in the background, and sets status.cephx. It returns the status's task and warnings.
func (k Renewal) Reconcile(
	ctx context.Context, cluster *v1alpha1.CephCluster, status *v1alpha1.CephClusterStatus, image string, seen observe.Observation,
) (task string, warnings []string, err error) {
	spec, has := SpecOf(cluster), k.status()
	if k.published.Load() != has.CSI.KeyGeneration {
		has.CSI = cmp.Or(status.CephX, &v1alpha1.CephXStatus{}).CSI
	}
	if cluster.Spec.SecuritySettings != nil || has.Daemon.KeyGeneration+has.CSI.KeyGeneration > 0 {
		status.CephX = &has
	}
	daemons, err := k.daemonProgress(ctx, cluster, image, seen)
	if err != nil {
		return "", nil, err
	}
	task = k.admit(daemons, seen)
	if !seen.HasQuorum() {
		return task, nil, nil
	}
	version := fmt.Sprint(cluster.UID, spec.Daemon, spec.CSI, daemons.generation, daemons.upgrade, daemons.isComplete(), seen.Versions)
	err = k.Jobs.Do("keys of "+k.cluster.Name, version, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
		defer cancel()
		reached, err := k.Observer.Dial(ctx, k.cluster)
		if err != nil {
			return err
		}
		return errors.Join(k.renewCSIKeys(ctx, reached, spec.CSI), k.advanceDaemonKeys(ctx, reached, daemons, seen))
	}, func() { k.Observer.Notify(k.Jobs.Lifetime, k.cluster) })
	if cluster.Spec.SecuritySettings == nil { // the job only copies keys that have changed
		if err != nil {
			warnings = append(warnings, "cannot compare Ceph's keys with the operator's Secrets: "+err.Error())
		}
		return task, warnings, nil
	}
	warnings = append(ignoredKeySettings(spec, has), k.warnings.Get()...)
	if err != nil {
		warnings = append(warnings, "spec.security.cephx: "+err.Error())
	}
	return task, warnings, nil
}

// copyKeys stores the monitors' keys in the Secret, and records a finished renewal of the daemons' keys unless finished is 0.
func (k Renewal) copyKeys(ctx context.Context, c commands.Conn, finished int64) (id identity.Identity, err error) {
	k.changing.Lock()
	defer k.changing.Unlock()
	if k.id.Renewed, err = k.id.LoadRenewedKeys(ctx, k.Client); err != nil {
		return id, err
	}
	users, err := commands.AuthList(ctx, c)
	if err != nil {
		return id, fmt.Errorf("read the keys: %w", err)
	}
	id, changed := k.id.WithKeysOf(users)
	if !changed && finished <= id.Renewed.DaemonGeneration {
		return id, nil
	}
	id.Renewed.DaemonGeneration = max(id.Renewed.DaemonGeneration, finished)
	return id, k.Workloads.ApplyObject(ctx, id.RenewedKeysSecret())
}

func (k Renewal) status() v1alpha1.CephXStatus {
	current, prior := k.id.CSIGenerations()
	status := v1alpha1.CephXStatus{
		Daemon: v1alpha1.DaemonKeysStatus{KeyGeneration: k.id.Renewed.DaemonGeneration},
		CSI:    v1alpha1.CSIKeysStatus{KeyGeneration: current, PriorKeyCount: len(prior)},
	}
	key, _ := k.id.Key(csiuser.Name(config.Node, current)) // Identity.CSI reports a damaged key
	if t, err := config.TypeOfKey(key.Reveal()); err == nil {
		status.CSI.KeyType = t.String()
	}
	return status
}

// ignoredKeySettings lists the fields that look like a request, but renew no key.
func ignoredKeySettings(spec v1alpha1.CephXSpec, status v1alpha1.CephXStatus) (list []string) {
	check := func(field string, r v1alpha1.KeyRenewal, current int64) {
		if r.KeyRotationPolicy == "" && r.KeyGeneration > current {
			list = append(list, fmt.Sprintf("spec.security.cephx.%s.keyGeneration: no key is renewed: set keyRotationPolicy: KeyGeneration", field))
		} else if wanted := wantedGeneration(r); wanted > 0 && wanted < current {
			list = append(list, fmt.Sprintf("spec.security.cephx.%s.keyGeneration: the keys already have generation %d: "+
				"set that number, or a higher one to renew them", field, current))
		}
	}
	check("daemon", spec.Daemon.KeyRenewal, status.Daemon.KeyGeneration)
	check("csi", spec.CSI.KeyRenewal, status.CSI.KeyGeneration)
	if has := status.CSI; cmp.Or(spec.CSI.KeyType, has.KeyType) != has.KeyType && wantedGeneration(spec.CSI.KeyRenewal) <= has.KeyGeneration {
		list = append(list, "spec.security.cephx.csi.keyType: the nodes' key has the type "+has.KeyType+": raise keyGeneration to change it")
	}
	return list
}

// Unapplied describes a requested renewal that has not finished, or returns "".
func Unapplied(spec v1alpha1.CephXSpec, status *v1alpha1.CephXStatus) string {
	has := cmp.Or(status, &v1alpha1.CephXStatus{})
	switch {
	case wantedGeneration(spec.Daemon.KeyRenewal) > has.Daemon.KeyGeneration:
		return "the keys of the daemons are being renewed"
	case wantedGeneration(spec.CSI.KeyRenewal) > has.CSI.KeyGeneration:
		return "the keys of the CSI services are being renewed"
	}
	return ""
}
