package backups

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
)

// scatteredWrites reports more changes than a Job's argument can hold.
type scatteredWrites struct {
	failure     error
	full, hangs bool
}

const scatteredCount = 200_000

func (c *scatteredWrites) Compare(ctx context.Context, _ *corev1.PersistentVolume, since, _ types.UID) (set changes.Set, err error) {
	if c.hangs {
		<-ctx.Done()
		return set, ctx.Err()
	}
	for i := range uint64(scatteredCount) {
		set.Ranges = set.Ranges.Add(i*i<<12, i*i<<12+512)
	}
	set.Since = string(since)
	return set, c.failure
}

func (c *scatteredWrites) IsFull(context.Context, *corev1.PersistentVolume, map[string]string) (bool, error) {
	return c.full, nil
}

// oneSnapshot refuses a second VolumeSnapshot, as a ResourceQuota does.
type oneSnapshot struct {
	client.Client

	bed *bed
}

func (c oneSnapshot) Create(ctx context.Context, object client.Object, options ...client.CreateOption) error {
	if object.GetObjectKind().GroupVersionKind().Kind == "VolumeSnapshot" && len(c.bed.snapshots()) > 0 {
		return apierrors.NewForbidden(schema.GroupResource{}, object.GetName(), errors.New("exceeded quota: snapshots"))
	}
	return c.Client.Create(ctx, object, options...)
}

// A second snapshot of the run's name would be kept, although the backup has the content of the first.
func testSnapshotDeletedDuringTheComparison(b *bed) {
	b.claim("data", rbdClass)
	p, c := b.protect(daily), b.controller()
	c.Ceph = &scatteredWrites{}
	defer c.comparisons.stop()
	stepUntil := func(what string, done func() bool) {
		eventually(b.t, what, func() bool {
			_, err := b.step(c, p)
			must(b.t, err)
			return done()
		})
	}
	stepUntil("the first backup", func() bool { return p.Status.Run == nil && p.Status.Claims[0].LastTest != nil })
	b.now, c.Ceph = b.now.Add(24*time.Hour), &scatteredWrites{hangs: true}
	stepUntil("the comparison", func() bool { return p.Status.Run != nil && strings.Contains(p.Status.Run.Waits, "changes") })
	snapshot := newSnapshot()
	snapshot.SetNamespace(b.namespace)
	snapshot.SetName(p.Status.Run.Name)
	must(b.t, b.admin.Delete(b.t.Context(), snapshot))
	stepUntil("the end of the run", func() bool { return p.Status.Run == nil })
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonBackupFailed, "was deleted during the backup")
}

func testKeptSnapshot(b *bed) {
	b.claim("data", rbdClass)
	p, c, ceph := b.protect(daily), b.controller(), &scatteredWrites{}
	c.Ceph = ceph
	defer c.comparisons.stop()
	// pass lets time pass, and returns the request of a backup. Afterwards only the status's snapshot may exist.
	pass := func(d time.Duration, kept int) (request backupjob.Request) {
		b.t.Helper()
		b.now, b.ran = b.now.Add(d), nil
		eventually(b.t, "an idle operator", func() bool {
			busy, err := b.step(c, p)
			must(b.t, err)
			return !busy
		})
		if list := b.snapshots(); len(list) != kept || kept > 0 && list[0].GetName() != p.Status.Claims[0].KeptSnapshot {
			b.t.Fatalf("the snapshots are %v, and the status is %+v", list, p.Status.Claims)
		}
		if i := slices.IndexFunc(b.ran, func(r backupjob.Request) bool { return r.Action == backupjob.Backup }); i >= 0 {
			request = b.ran[i]
		}
		return request
	}
	const day = 24 * time.Hour
	wantReason := func(r backupjob.Request, reason string) {
		b.t.Helper()
		if r.Changes != nil || !strings.Contains(r.NoChanges, reason) {
			b.t.Errorf("the Job's reason is %q, want %q", r.NoChanges, reason)
		}
	}
	first := pass(0, 1)
	b.program = func(backupjob.Request) (string, int32) { return message(backupjob.Report{Message: "no space"}), 1 }
	pass(day, 1)
	b.program = succeed
	const last = (scatteredCount - 1) * (scatteredCount - 1) << 12
	if r := pass(day, 1); r.Changes == nil || r.Changes.Since != first.Snapshot || !r.Changes.Ranges.Overlaps(last, last+1) {
		b.t.Fatalf("after a failed backup, the changes are not those since the last good one: %q", r.NoChanges)
	}
	for _, job := range b.jobs {
		if n := len(job.Spec.Template.Spec.Containers[0].Args[0]); n >= 128<<10 {
			b.t.Errorf("Linux refuses an argument of %d bytes", n)
		}
	}
	ceph.failure = errors.New("no monitor responds")
	wantReason(pass(day, 1), "no monitor responds")
	must(b.t, b.admin.Delete(b.t.Context(), &b.snapshots()[0]))
	wantReason(pass(day, 1), changes.Deleted)
	ceph.full = true
	pass(idleInterval, 0)
	ceph.full = false
	wantReason(pass(day, 1), changes.PoolFull)

	b.patch(p, "spec: {selector: {matchExpressions: [{key: a, operator: In}]}}")
	pass(idleInterval, 1)
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonInvalidSpec, "spec.selector")
	ceph.full = true
	pass(idleInterval, 0)
	ceph.full = false
	b.patch(p, "spec: {selector: {matchExpressions: null}}")
	wantReason(pass(day, 1), changes.PoolFull)

	c.Client = oneSnapshot{c.Client, b}
	wantReason(pass(day, 1), changes.OverQuota)
	c.Client = b.operator

	b.patch(p, "spec: {suspend: true}")
	pass(day, 1)
	pass(changes.UnscheduledAge, 0)
	b.patch(p, "spec: {suspend: false}")
	wantReason(pass(0, 1), changes.TooOld)
	b.patch(p, "spec: {backups: null, snapshots: {yearly: 1}, suspend: true}")
	pass(0, 0)
	b.patch(p, "spec: {backups: {daily: 7}, snapshots: null, suspend: false}")
	wantReason(pass(day, 1), changes.RuleGone)
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonWorks, "")
	b.patch(p, "spec: {selector: {matchLabels: {a: b}}}")
	pass(0, 0)
}
