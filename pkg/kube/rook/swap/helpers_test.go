package swap

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

func TestOnlyAnEncryptedOSDGetsTheCommandThatMovesItsVolume(t *testing.T) {
	s := &step{
		Controller: &Controller{DevicesOf: func(string) []string { return nil }},
		objects:    pods.Cluster{Namespace: "rook-ceph", Name: state.ClusterName, FSID: "f", HostDir: "/data"},
	}
	plain := state.Daemon{Kind: "osd", ID: "3", Node: "n1"}
	encrypted := plain
	encrypted.EncryptedUUID = "u"
	own := s.osd(plain, takeStore).Spec.Template.Spec
	if hasStore(plain) || !hasStore(encrypted) || len(own.InitContainers) > 0 {
		t.Errorf("a plain OSD has %+v", own.InitContainers)
	}
	helper := s.helper(returnStore, encrypted)
	if helper.Labels[pods.LabelKind] != "" || helper.Spec.Template.Spec.Containers[0].SecurityContext.Privileged != nil {
		t.Errorf("the helper counts as an OSD, or stays privileged: %+v", helper)
	}
	for verb, deployment := range map[string]*appsv1.Deployment{"take": s.osd(encrypted, takeStore), "return": helper} {
		pod := deployment.Spec.Template.Spec
		c := pod.InitContainers[0]
		got := strings.Join(slices.Concat(c.Command, c.Args), " ")
		if got != "holdfastd takeover "+verb+" osd.3 --dir=/data/f --uuid=u --fsid=f" {
			t.Errorf("the command is %q", got)
		}
		if !reflect.DeepEqual([]any{c.VolumeMounts, c.SecurityContext, pod.Volumes, pod.Affinity},
			[]any{own.Containers[0].VolumeMounts, own.Containers[0].SecurityContext, own.Volumes, own.Affinity}) {
			t.Errorf("%s does not run where the OSD does: %+v", verb, pod)
		}
	}
}
