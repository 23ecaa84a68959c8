package operator

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

func TestAMonitorGetsAnAddressInThePublicRange(t *testing.T) {
	annotated, listed, outside := operatortest.Node("n1"), operatortest.Node("n2"), operatortest.Node("n3")
	annotated.Annotations = map[string]string{v1alpha1.MonitorIP: "10.1.0.1"}
	outside.Annotations = map[string]string{v1alpha1.MonitorIP: "10.9.0.3"}
	listed.Status.Addresses = []corev1.NodeAddress{
		{Type: corev1.NodeInternalIP, Address: "192.168.0.2"}, {Type: corev1.NodeInternalIP, Address: "10.1.0.2"},
	}
	if _, err := slimNode(annotated); err != nil { // as the cache does
		t.Fatal(err)
	}
	ranges := v1alpha1.AddressRanges{Public: []string{"10.1.0.0/24"}}
	spec := v1alpha1.CephClusterSpec{Network: v1alpha1.Network{AddressRanges: &ranges}}
	nodes, err := observe.NodesFor(t.Context(), bed(t, annotated, listed, outside).Client, spec, config.Mon)
	if err != nil || nodes[0].Address != "10.1.0.1" || nodes[1].Address != "10.1.0.2" || nodes[0].Not+nodes[1].Not != "" ||
		!strings.Contains(nodes[2].Not, "kubectl annotate node n3") || nodes[2].Excluded {
		t.Errorf("%+v, %v", nodes, err)
	}
	warnings := monitorsOutsideRanges(ranges, []daemon.Monitor{{ID: "a", Address: "10.1.0.1"}, {ID: "b", Address: "192.168.0.2"}})
	if len(warnings) != 1 || !strings.Contains(warnings[0], "mon.b keeps its address") {
		t.Errorf("%q", warnings)
	}
	if err := checkRanges(v1alpha1.AddressRanges{Cluster: []string{"10.300.0.0/24"}}); err == nil {
		t.Error("an invalid range is accepted")
	}
}

func TestARecreatedCephClusterKeepsItsProtocol(t *testing.T) {
	required := v1alpha1.Network{Connections: v1alpha1.Connections{RequireMsgr2: true}}
	if checkSameNetwork(daemon.Cluster{}, required) == nil || checkSameNetwork(daemon.Cluster{Msgr2Only: true}, v1alpha1.Network{}) == nil {
		t.Error("a change of requireMsgr2 is accepted")
	}
	if err := checkSameNetwork(daemon.Cluster{Msgr2Only: true}, required); err != nil {
		t.Error(err)
	}
}

func TestSettingsMustFitTheIPFamily(t *testing.T) {
	v4, v6 := []decide.Node{{}, {Address: "10.0.0.1"}}, &v1alpha1.AddressRanges{Public: []string{"fd00::/64"}}
	wants6 := v1alpha1.RookNetworkFields{IPFamily: "IPv6"}
	for i, c := range []struct {
		network  v1alpha1.Network
		monitors []daemon.Monitor
		ok       bool
	}{
		{ok: true},
		{network: v1alpha1.Network{RookNetworkFields: wants6}},
		{network: v1alpha1.Network{RookNetworkFields: wants6, AddressRanges: v6}, ok: true},
		{network: v1alpha1.Network{AddressRanges: v6}, monitors: []daemon.Monitor{{Address: "10.0.0.1"}}},
		{network: v1alpha1.Network{AddressRanges: &v1alpha1.AddressRanges{Cluster: v6.Public}}},
	} {
		if err := checkFamily(c.network, c.monitors, v4); (err == nil) != c.ok {
			t.Errorf("case %d: %v", i, err)
		}
	}
}

func TestReadAffinityIsOffOnTheVersionThatLosesData(t *testing.T) {
	spec := v1alpha1.CephClusterSpec{}
	spec.CSI = &v1alpha1.RookCSI{ReadAffinity: &v1alpha1.Off{Enabled: true}}
	for versions, off := range map[string]bool{"18.2.7, 20.2.0": true, "20.2.4": false} {
		if warnings := readAffinityWarnings(spec, observe.Observation{Versions: versions}); (warnings != nil) != off {
			t.Errorf("%s: %q", versions, warnings)
		}
	}
}
