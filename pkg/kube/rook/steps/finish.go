package steps

import (
	"context"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/cephcsi"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/check"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// Remains describes what is left of Rook.
type Remains struct {
	// HelmClasses are classes that Holdfast can replace only after their Helm release has been uninstalled.
	HelmClasses []string `json:"helm_classes,omitempty"`
	// Classes are the StorageClasses that still create volumes with ceph-csi.
	Classes []string `json:"classes,omitempty"`
	// Volumes counts the volumes and snapshots that ceph-csi still serves.
	Volumes int `json:"volumes"`
	// Keep lists the objects that Rook's manifests contain, and that must never be deleted.
	Keep []string `json:"keep"`
}

const (
	rookGroup       = ".ceph.rook.io"
	bucketFinalizer = "objectbucket.io/finalizer"
	// keyLeftovers has the Secrets and ConfigMaps that only Rook's daemons needed. Their owners show that only until they are deleted.
	keyLeftovers        = "leftovers"
	keyResourcesCreated = "resources-created"
)

// CheckFinish returns an error unless Finish can proceed.
func (t *Takeover) CheckFinish() error {
	if t.Request == state.Finish || t.Request == state.Start && t.Status.CanFinish {
		return nil
	}
	return fault.New(fault.Precondition, "not all daemons work with Holdfast: run `kubectl holdfast takeover start`, which shows the reason")
}

// Finish makes the take-over final, and hands Rook's resources to Holdfast.
func (t *Takeover) Finish(ctx context.Context) (Remains, error) {
	if err := t.request(ctx, state.Finish, t.CheckFinish); err != nil {
		return Remains{}, err
	}
	var helmClasses []string
	err := t.run(ctx,
		step{"checking that Rook's operator is stopped", t.stopRook},
		step{"preparing the pools", t.follow},
		step{"listing Rook's objects", t.recordLeftovers},
		step{"ending the hold", func(ctx context.Context) error { return t.removePolicies(ctx, policyHold) }},
		step{"detaching Rook's resources from their data", t.removeRookResources},
		step{"creating the remaining resources", t.createResources},
		step{"taking over the bucket claims", t.takeBucketClaims},
		step{"removing Rook's other pods and its budgets", t.removeRookWorkloads},
		step{"replacing the classes", func(ctx context.Context) (err error) {
			helmClasses, err = t.replaceClasses(ctx)
			return err
		}},
	)
	if err != nil {
		return Remains{}, err
	}
	remains, err := t.remains(ctx)
	remains.HelmClasses = helmClasses
	return remains, err
}

// recordLeftovers leaves out the Secrets of users, which applications read.
func (t *Takeover) recordLeftovers(ctx context.Context) error {
	if _, recorded := t.entries[keyLeftovers]; recorded {
		return nil
	}
	out, err := t.client.Run(ctx, nil, "get", "secrets,configmaps", `--output=go-template={{range .items}}{{.kind}}/{{.metadata.name}}`+
		`{{range .metadata.ownerReferences}} {{.apiVersion}}/{{.kind}}{{end}}{{"\n"}}{{end}}`)
	if err != nil {
		return err
	}
	var targets []string
	for line := range strings.Lines(string(out)) {
		words := strings.Fields(line)
		if slices.ContainsFunc(daemonKinds, func(kind string) bool { return slices.Contains(words, "ceph.rook.io/v1/"+kind) }) {
			targets = append(targets, strings.ToLower(words[0]))
		}
	}
	if err := t.client.Patch(ctx, stateTarget, fields{"data": fields{keyLeftovers: strings.Join(targets, " ")}}); err != nil {
		return err
	}
	return t.reload(ctx)
}

// removeRookResources orphans their dependents. That takes effect before a resource disappears, even after its other finalizers.
func (t *Takeover) removeRookResources(ctx context.Context) error {
	found, err := listCustom[item](ctx, t, rookGroup)
	if err != nil {
		return err
	}
	var targets []string
	for _, o := range found {
		targets = append(targets, o.Kind+rookGroup+"/"+o.Metadata.Name)
	}
	if len(targets) > 0 {
		err = t.client.Delete(ctx, append(slices.Clone(targets), "--cascade=orphan", "--wait=false")...)
	}
	for _, target := range slices.Concat(targets, []string{"secret/rook-ceph-mon", "configmap/rook-ceph-mon-endpoints"}) {
		if err == nil {
			err = removeFinalizers(ctx, t.client, target, rookGroup, "ceph.rook.io/disaster-protection")
		}
	}
	if err != nil {
		return err
	}
	return await(ctx, func() error {
		left, err := listCustom[item](ctx, t, rookGroup)
		if err == nil && len(left) > 0 {
			err = fault.New(fault.Busy, "%s %s still has the finalizers %q", left[0].Kind, left[0].Metadata.Name, left[0].Metadata.Finalizers)
		}
		return err
	})
}

// once runs a step that must not be repeated after it has succeeded, because users may have deleted or changed its objects since.
func (t *Takeover) once(ctx context.Context, key string, run func() error) error {
	if t.entries[key] != "" {
		return nil
	}
	if err := run(); err != nil {
		return err
	}
	return t.client.Patch(ctx, stateTarget, fields{"data": fields{key: "true"}})
}

func (t *Takeover) createResources(ctx context.Context) error {
	return t.once(ctx, keyResourcesCreated, func() error {
		if err := t.createAll(ctx, "CephBlockPool", "CephFilesystemSubVolumeGroup", "CephObjectStoreUser", "CephClient"); err != nil {
			return err
		}
		for _, o := range t.planned("CephClient") {
			if err := t.giveSecret(ctx, check.NameOf(o)); err != nil {
				return err
			}
		}
		return nil
	})
}

// giveSecret makes a CephClient the owner of the Secret that Rook wrote for it.
func (t *Takeover) giveSecret(ctx context.Context, name string) error {
	var user struct {
		Metadata metadata
		Spec     struct{ SecretName string }
	}
	if err := t.client.Get(ctx, &user, "cephclients.holdfast.io/"+name); err != nil {
		return err
	}
	if exists, err := t.client.Exists(ctx, "secret/"+user.Spec.SecretName); err != nil || !exists {
		return err
	}
	return t.client.Patch(ctx, "secret/"+user.Spec.SecretName, fields{"metadata": fields{"ownerReferences": []fields{
		{"apiVersion": "holdfast.io/v1alpha1", "kind": "CephClient", "name": name, "uid": user.Metadata.UID, "controller": true},
	}}})
}

// takeBucketClaims records each claim's bucket and user in its status, and then removes Rook's record.
func (t *Takeover) takeBucketClaims(ctx context.Context) error {
	buckets, err := listCustom[check.ObjectBucket](ctx, t, "/"+check.ObjectBuckets)
	if err != nil {
		return err
	}
	for _, b := range buckets {
		if !b.IsIn(t.Namespace()) {
			continue
		}
		target := check.ObjectBuckets + "/" + b.Metadata.Name
		if err := t.takeBucketClaim(ctx, b); err != nil {
			return err
		}
		if err := removeFinalizers(ctx, t.client, target, bucketFinalizer); err != nil {
			return err
		}
		if err := t.client.Delete(ctx, target); err != nil {
			return err
		}
	}
	// A new status does not make the operator look at a claim, but any change of the CephCluster does.
	return t.client.Patch(ctx, "cephclusters.holdfast.io/"+state.ClusterName,
		fields{"metadata": fields{"annotations": fields{state.AnnotationTakenOver: time.Now().UTC().Format(time.RFC3339)}}})
}

func (t *Takeover) takeBucketClaim(ctx context.Context, b check.ObjectBucket) error {
	ref, state := b.Spec.ClaimRef, b.Spec.AdditionalState
	client, target := t.in(ref.Namespace), "objectbucketclaims.objectbucket.io/"+ref.Name
	var claim item
	if err := client.Get(ctx, &claim, target); err != nil || claim.Metadata.UID != ref.UID {
		return err
	}
	for _, dependent := range []string{"secret/" + ref.Name, "configmap/" + ref.Name} { // the operator replaces them
		if err := removeFinalizers(ctx, client, dependent, bucketFinalizer); err != nil {
			return err
		}
	}
	if claim.Metadata.DeletionTimestamp == "" { // otherwise its bucket is retained
		status := fields{
			"objectStore": state.ObjectStoreName, "bucketName": b.Spec.Endpoint.BucketName, "owner": state.CephUser,
			"reclaimPolicy": b.Spec.ReclaimPolicy,
		}
		if err := client.Patch(ctx, target, fields{"status": status}, "--subresource=status"); err != nil {
			return err
		}
	}
	return removeFinalizers(ctx, client, target, bucketFinalizer)
}

func (t *Takeover) removeRookWorkloads(ctx context.Context) error {
	const notOwn = ",!holdfast.io/cluster"
	err := t.client.Delete(ctx, "deployments,jobs,services",
		"--selector=app in (rook-ceph-crashcollector,rook-ceph-exporter,rook-ceph-osd-prepare,rook-ceph-tools,rook-ceph-mgr)"+notOwn)
	if err != nil {
		return err
	}
	budgets, err := list[item](ctx, t.client, "poddisruptionbudgets", "--selector="+notOwn[1:])
	for _, b := range budgets {
		if err == nil && rookBudget.MatchString(b.Metadata.Name) {
			err = t.client.Delete(ctx, "poddisruptionbudget/"+b.Metadata.Name)
		}
	}
	return err
}

var rookBudget = regexp.MustCompile(`^rook-ceph-(mon-pdb|mgr-pdb|osd|(osd|mds|rgw)-.+)$`)

// replaceClasses returns the classes that it has left, because uninstalling their release would delete the new ones.
func (t *Takeover) replaceClasses(ctx context.Context) (ofHelm []string, err error) {
	for _, class := range t.planned("StorageClass", "VolumeSnapshotClass") {
		target := fmt.Sprintf("%s/%s", class["kind"], check.NameOf(class))
		var now struct {
			Metadata            metadata
			Provisioner, Driver string
		}
		if err := t.client.Get(ctx, &now, target); err != nil {
			return nil, err
		}
		_, isCephCSI := cephcsi.DriverFor(now.Provisioner + now.Driver)
		isRooks := isCephCSI || strings.HasSuffix(now.Provisioner, "ceph.rook.io/bucket")
		if release := now.Metadata.Annotations["meta.helm.sh/release-name"]; isRooks && release != "" {
			ofHelm = append(ofHelm, target+" of the release "+release)
			continue
		}
		err := t.once(ctx, fmt.Sprintf("class-%.8x", sha256.Sum256([]byte(target))), func() error {
			if isRooks {
				if err := t.client.Delete(ctx, target); err != nil {
					return err
				}
			}
			return t.client.Create(ctx, class)
		})
		if err != nil {
			return nil, err
		}
	}
	return ofHelm, nil
}

func (t *Takeover) classesOfCephCSI(ctx context.Context) (names []string, err error) {
	classes, err := list[struct {
		Metadata    metadata
		Provisioner string
		Parameters  map[string]string
	}](ctx, t.client, "storageclasses")
	for _, c := range classes {
		if _, isCephCSI := cephcsi.DriverFor(c.Provisioner); isCephCSI && t.isOwnClusterID(c.Parameters["clusterID"]) {
			names = append(names, c.Metadata.Name)
		}
	}
	return names, err
}

// remains also ends the protection of ceph-csi once nothing uses it.
func (t *Takeover) remains(ctx context.Context) (Remains, error) {
	r, err := t.findRemains(ctx)
	if err != nil || r.needsCephCSI() {
		return r, err
	}
	return r, t.removePolicies(ctx, policyCephCSI)
}

func (r Remains) needsCephCSI() bool { return r.Volumes+len(r.Classes) > 0 }

func (t *Takeover) findRemains(ctx context.Context) (r Remains, err error) {
	r.Keep = []string{"namespace/" + t.Namespace(), "customresourcedefinition/objectbucketclaims.objectbucket.io"}
	if r.Classes, err = t.classesOfCephCSI(ctx); err != nil {
		return r, err
	}
	movable, err := t.findMovable(ctx)
	r.Volumes = len(movable)
	return r, err
}
