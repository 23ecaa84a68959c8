package pods

import (
	"fmt"
	"io/fs"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// podsOf returns one pod of each kind that the operator creates for a cluster.
func podsOf(c Cluster, node string) map[string]*corev1.PodTemplateSpec {
	return map[string]*corev1.PodTemplateSpec{
		"mon": &c.Monitor(daemon.Monitor{ID: "a", Node: node}).Spec.Template, "mgr": &c.Manager("a").Spec.Template,
		"mds": &c.MetadataServer("files-a").Spec.Template, "rgw": &c.Gateways(Gateways{Store: "objects"}).Spec.Template,
		"osd": &c.OSD(0, node).Spec.Template, "agent": &c.Agent(node, Selection{}, nil).Spec.Template,
		"rescue": &c.Rescue(node, nil).Spec.Template, "version": &c.VersionProbe().Spec.Template,
	}
}

// documents decodes the objects of a file in deploy/.
func documents[T any](t *testing.T, name string) (list []T) {
	t.Helper()
	text, err := fs.ReadFile(os.DirFS("../../../../deploy"), name)
	if err != nil {
		t.Fatal(err)
	}
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		var object T
		if err := yaml.Unmarshal([]byte(document), &object); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		list = append(list, object)
	}
	return list
}

// allPods returns the operator's pods and those of the manifests.
func allPods(t *testing.T) map[string]*corev1.PodTemplateSpec {
	t.Helper()
	all := podsOf(Cluster{Name: "ceph", FSID: "id", HostDir: "/var/lib/holdfast"}, "n1")
	for _, name := range []string{
		"operator.yaml", "node/agent.yaml", "csi/node.yaml", "csi/attach.yaml", "csi/rbd/controller.yaml", "csi/cephfs/controller.yaml",
	} {
		for _, d := range documents[appsv1.Deployment](t, name) { // a DaemonSet has its pod in the same field
			if len(d.Spec.Template.Spec.Containers) > 0 {
				all[name] = &d.Spec.Template
			}
		}
		if all[name] == nil {
			t.Fatalf("%s has no pod", name)
		}
	}
	return all
}

func TestNodesWithAReadOnlyRootCanCreateEveryHostPath(t *testing.T) {
	existing := []string{"/", "/dev", "/sys", "/mnt", "/lib/modules"}
	for name, pod := range allPods(t) {
		for _, v := range pod.Spec.Volumes {
			h := v.HostPath
			if h == nil || strings.HasPrefix(h.Path, "/var/") || strings.HasPrefix(h.Path, "/run/") {
				continue
			}
			if h.Type != nil || !slices.Contains(existing, h.Path) {
				t.Errorf("%s may create %s", name, h.Path)
			}
		}
	}
}

func TestPodsWithAHostPathPassSELinux(t *testing.T) {
	for name, pod := range allPods(t) {
		if s := pod.Spec.SecurityContext; s != nil && s.SELinuxOptions != nil && s.SELinuxOptions.Type == "spc_t" ||
			!slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.HostPath != nil }) {
			continue
		}
		for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			if s := c.SecurityContext; s == nil || s.Privileged == nil || !*s.Privileged {
				t.Errorf("the container %s of %s is confined, and its pod has a hostPath volume", c.Name, name)
			}
		}
	}
}

func TestOpenShiftsConstraintsAllowEveryPod(t *testing.T) {
	scc := documents[struct {
		AllowPrivilegedContainer, AllowHostNetwork, AllowHostPID, AllowHostIPC bool
		AllowedCapabilities                                                    []corev1.Capability
		Volumes                                                                []string
	}](t, "openshift.yaml")[0]
	for name, pod := range allPods(t) {
		if p := pod.Spec; p.HostNetwork && !scc.AllowHostNetwork || p.HostPID && !scc.AllowHostPID || p.HostIPC && !scc.AllowHostIPC {
			t.Errorf("%s needs a namespace of the host", name)
		}
		for _, v := range pod.Spec.Volumes {
			source, err := yaml.Marshal(v.VolumeSource)
			if kind, _, _ := strings.Cut(string(source), ":"); err != nil || !slices.Contains(scc.Volumes, kind) {
				t.Errorf("%s needs a volume of the type %s (%v)", name, kind, err)
			}
		}
		for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			s := c.SecurityContext
			if s.Privileged != nil && !scc.AllowPrivilegedContainer || s.Capabilities != nil &&
				slices.ContainsFunc(s.Capabilities.Add, func(c corev1.Capability) bool { return !slices.Contains(scc.AllowedCapabilities, c) }) {
				t.Errorf("the container %s of %s needs %+v", c.Name, name, s)
			}
		}
	}
}

func TestCiliumAdmitsNodesWhereTheNetworkPoliciesAdmitAddresses(t *testing.T) {
	want, got := map[string][]string{}, map[string][]string{}
	for _, p := range documents[networkingv1.NetworkPolicy](t, "network-policies.yaml") {
		if rule, selector := p.Spec.Ingress[0], metav1.FormatLabelSelector(&p.Spec.PodSelector); len(rule.From) > 0 {
			for _, port := range rule.Ports {
				last := ""
				if port.EndPort != nil {
					last = strconv.Itoa(int(*port.EndPort))
				}
				want[selector] = append(want[selector], "[host remote-node] "+port.Port.String()+"-"+last)
			}
		}
	}
	type ports struct {
		Ports []struct{ Port, EndPort string }
	}
	type rule struct {
		FromEntities []string
		ToPorts      []ports
	}
	for _, p := range documents[struct {
		Spec struct {
			EndpointSelector metav1.LabelSelector
			Ingress          []rule
		}
	}](t, "network-policies-cilium.yaml") {
		selector := metav1.FormatLabelSelector(&p.Spec.EndpointSelector)
		for _, port := range p.Spec.Ingress[0].ToPorts[0].Ports {
			got[selector] = append(got[selector], fmt.Sprint(p.Spec.Ingress[0].FromEntities, " ", port.Port, "-", port.EndPort))
		}
	}
	if diff := cmp.Diff(want, got); diff != "" || len(want) == 0 {
		t.Error(diff)
	}
}

func TestAnAgentMountsNothingInsideMnt(t *testing.T) {
	for dir, want := range map[string]int{"/mnt/data/holdfast": 1, "/mnt": 1, "/mnt2": 3} {
		var paths []string
		for _, m := range (Cluster{HostDir: dir}).Agent("n1", Selection{}, nil).Spec.Template.Spec.Containers[0].VolumeMounts {
			if strings.HasPrefix(m.MountPath, "/mnt") {
				paths = append(paths, m.MountPath)
			}
		}
		if len(paths) != want {
			t.Errorf("with the directory %s: %v", dir, paths)
		}
	}
}

func TestAgentsShareTheLockOfTheNodesMdadm(t *testing.T) {
	all := allPods(t)
	for _, name := range []string{"agent", "node/agent.yaml"} {
		pod := all[name].Spec
		i := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.HostPath != nil && v.HostPath.Path == "/run/mdadm" })
		mountsIt := func(m corev1.VolumeMount) bool {
			return reflect.DeepEqual(m, corev1.VolumeMount{Name: pod.Volumes[i].Name, MountPath: "/run/mdadm"})
		}
		if i < 0 || !slices.ContainsFunc(pod.Containers[0].VolumeMounts, mountsIt) {
			t.Errorf("%s does not mount the node's /run/mdadm", name)
		}
	}
}

func TestProvisionersOfferOnlyTheZoneOfThePod(t *testing.T) {
	isStrict := func(c corev1.Container) bool { return slices.Contains(c.Args, "--strict-topology") }
	all := allPods(t)
	for _, name := range []string{"csi/rbd/controller.yaml", "csi/cephfs/controller.yaml"} {
		if !slices.ContainsFunc(all[name].Spec.Containers, isStrict) {
			t.Errorf("%s lacks --strict-topology", name)
		}
	}
}
