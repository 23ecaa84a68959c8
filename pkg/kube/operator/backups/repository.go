package backups

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
)

// markDamaged stops the expiry, raises the health code, and requests a test of all data. It reports whether the damage is new.
func markDamaged(repository *v1alpha1.BackupRepositoryStatus, message string, now time.Time) bool {
	if repository.Damaged {
		return false
	}
	repository.Damaged, repository.TestFailure = true, failureAfter(nil, message, now)
	return true
}

// stopExpiry marks a repository as damaged in its VolumeProtections. Only someone who can open a repository knows its ID, so those of other
// namespaces are included. They get none of this tenant's text.
func (s *restore) stopExpiry(ctx context.Context, repositoryID string) error {
	all, err := s.protections(ctx)
	if err != nil {
		return err
	}
	for _, listed := range all {
		sameSecret := listed.Namespace == s.object.Namespace && listed.Spec.Repository != nil &&
			*listed.Spec.Repository == s.object.Spec.Repository
		if !sameSecret && (repositoryID == "" || listed.Status.Repository.ID != repositoryID) {
			continue
		}
		var p v1alpha1.VolumeProtection
		if err := s.Client.Get(ctx, client.ObjectKeyFromObject(&listed), &p); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("read a VolumeProtection of the damaged repository: %w", err)
		}
		before := p.DeepCopy()
		message := "the VolumeRestore " + s.object.Namespace + "/" + s.object.Name + " has found damage; no backup expires until a test passes"
		if p.Name == "" || !markDamaged(&p.Status.Repository, message, s.now()) {
			continue
		}
		if err := s.writeStatus(ctx, before, &p, []event{{corev1.EventTypeWarning, v1alpha1.ReasonBackupTestFailed, message}}); err != nil {
			return fmt.Errorf("stop the expiry in the damaged repository: %w", err)
		}
	}
	return nil
}

// recordRepository records what a run has learned about the repository itself.
func (p *protection) recordRepository(ctx context.Context, r run, report *backupjob.Report) (err error) {
	if report.RepositoryID == "" {
		return nil
	}
	var local bool
	if report.S3.Host != "" {
		local, err = p.isOwnGateway(ctx, report.S3.Host)
	} else if r.repository.ClaimName != "" {
		local, err = p.sharesCluster(ctx, r.repository.ClaimName, r.Claims[0])
	}
	if err != nil {
		return fmt.Errorf("check whether the repository is in this cluster: %w", err)
	}
	repository := &p.object.Status.Repository
	if local && !repository.Local {
		p.warn("BackupLocal", "the repository is stored in this cluster, so it does not protect against the loss of the cluster")
	}
	repository.ID, repository.Local = cmp.Or(repository.ID, shorten(report.RepositoryID)), local
	return nil
}

// isOwnGateway recognises the name of a CephObjectStore's Service in each form that the cluster's DNS resolves. It cannot recognise an
// Ingress.
func (p *protection) isOwnGateway(ctx context.Context, host string) (bool, error) {
	var stores v1alpha1.CephObjectStoreList
	if err := p.Client.List(ctx, &stores, client.InNamespace(p.CephNamespace)); err != nil && !conditions.IsMissing(err) {
		return false, err
	}
	if !strings.Contains(host, ".") {
		host += "." + p.object.Namespace
	}
	for _, store := range stores.Items {
		u, err := url.Parse(store.Status.Endpoint)
		if err == nil && u.Host != "" && (host+".svc" == u.Hostname() || strings.HasPrefix(host+".", u.Hostname()+".")) {
			return true, nil
		}
	}
	return false, nil
}

// sharesCluster reports whether Holdfast's drivers store two claims in the same Ceph cluster.
func (p *protection) sharesCluster(ctx context.Context, one, other string) (bool, error) {
	var clusters [2]string
	for i, name := range []string{one, other} {
		if strings.HasPrefix(name, bucketPrefix) { // the first claim is Holdfast's, as is every selected bucket
			return true, nil
		}
		var claim corev1.PersistentVolumeClaim
		var volume corev1.PersistentVolume
		err := p.Client.Get(ctx, client.ObjectKey{Namespace: p.object.Namespace, Name: name}, &claim)
		if err == nil && claim.Spec.VolumeName != "" {
			err = p.Client.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, &volume)
		}
		if err != nil || volume.Spec.CSI == nil || backup.TypeOf(storage.Driver(volume.Spec.CSI.Driver)) == "" {
			return false, client.IgnoreNotFound(err)
		}
		clusters[i] = volume.Spec.CSI.VolumeAttributes["clusterID"]
	}
	return clusters[0] == clusters[1], nil
}
