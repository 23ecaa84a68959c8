package operator

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

func TestOutdatedMountsAndABrokenKMSConfigReachTheStatus(t *testing.T) {
	c, show := runningBed(t)
	fake := cephtest.NewFake()
	note := fence.NewNote(storage.CephFS, fence.NodeOf("n1"), "volume", "boot", "", "", time.Now())
	note.Clients = []fence.Client{{Address: "10.0.0.1:0/1", Mounter: attach.UserFS}}
	_, err := fence.Notes(fake.Connect(), "").Write(t.Context(), fence.Name(note.Node, note.Volume), nil, note)
	noError(t, err)
	config := &corev1.ConfigMap{Namespace: c.Namespace, Name: manifests.ConfigMap, Data: map[string]string{"kms.json": "{"}}
	noError(t, c.Client.Create(t.Context(), config))
	c.observer.Dialer, c.observer.Changes = fake.Dialer(), make(chan event.TypedGenericEvent[*v1alpha1.CephCluster], 10)
	show(working())
	c.jobs.Lifetime = t.Context()
	c.outdatedMountChecks(name)
	c.jobs.Wait()
	c.jobs.Lifetime = stopped()
	status, _ := show(working())
	for code, text := range map[codes.Code]string{codes.VolumeOutdated: "volumes on n1", codes.KMSUnreadable: "JSON object"} {
		isReported := func(c v1alpha1.StatusCheck) bool { return c.Code == string(code) && strings.Contains(c.Message, text) }
		if !slices.ContainsFunc(status.Checks, isReported) {
			t.Errorf("%s is not in %+v", code, status.Checks)
		}
	}
}
