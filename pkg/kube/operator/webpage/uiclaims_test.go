package webpage

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

func TestThePageShowsAClaimOnTheNodeOfItsOSD(t *testing.T) {
	var claims devicesets.Claims
	seen := observe.Observation{Nodes: map[int]string{0: "b", 1: "a"}}
	for id, name := range []string{"beside-a-disk", "without-an-agent", "unscheduled"} {
		claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: name}}
		claims.OSDs = append(claims.OSDs, &devicesets.OSD{UUID: name, Set: "main", Data: claim})
		seen.OSDMap.OSDs = append(seen.OSDMap.OSDs, commands.OSD{ID: id, UUID: name})
	}
	var got []string
	for _, n := range withClaims([]agentapi.Node{{Name: "b", Disks: []agentapi.Disk{{Label: "sda"}}}}, claims, seen) {
		for _, d := range n.Disks {
			got = append(got, fmt.Sprint(n.Name, " ", d.Label, d.OSDs))
		}
	}
	if want := []string{"a without-an-agent[1]", "b sda[]", "b beside-a-disk[0]"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
