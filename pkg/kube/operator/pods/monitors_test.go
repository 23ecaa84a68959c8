package pods

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/deploy"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// endpoint is a port's entry in a PodMonitor or ServiceMonitor.
type endpoint struct {
	Port      string
	TLSConfig struct {
		CA, Cert   struct{ Secret corev1.SecretKeySelector }
		KeySecret  corev1.SecretKeySelector
		ServerName string
	}
	Relabelings []relabeling
}

type relabeling struct{ TargetLabel, Replacement string }

// TestMonitorsOfPrometheusFindWhatTheOperatorMakes compares the files in deploy/monitoring with the objects that the operator creates.
func TestMonitorsOfPrometheusFindWhatTheOperatorMakes(t *testing.T) {
	c := Cluster{Namespace: "holdfast-system", Name: "ceph"}
	mon := daemon.Monitor{ID: "a", Address: "10.0.0.1"}
	pod, service := c.Monitor(mon).Spec.Template, c.MonitorService(mon)
	isNamed := func(p corev1.ContainerPort) bool { return p.Name == metricsName }
	if !slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool { return slices.ContainsFunc(c.Ports, isNamed) }) {
		t.Error("no container has the port")
	}
	if !slices.ContainsFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return p.Name == metricsName }) {
		t.Error("the Service has not the port")
	}
	secret := c.certificateName(pki.Identity{Role: pki.Viewer, Name: Prometheus})
	agent := c.Agent("n1", Selection{}, nil).Spec.Template
	type read struct {
		file string
		pod  corev1.PodTemplateSpec
		port string
		role pki.Role
		at   string // where it listens, if the port has no name
	}
	all := []read{
		{"podmonitor.yaml", pod, metricsName, pki.Coordinator, ""},
		{"servicemonitor.yaml", corev1.PodTemplateSpec{ObjectMeta: service.ObjectMeta}, metricsName, pki.Coordinator, ""},
		{"podmonitor-agents.yaml", agent, "", pki.Agent, "[$(HOST_IP)]"},
	}
	for _, file := range []string{"csi/node.yaml", "csi/rbd/controller.yaml", "csi/cephfs/controller.yaml"} {
		all = append(all, read{"podmonitor-csi.yaml", csiService(t, file, c.certificateName(pki.Identity{Role: pki.CSI})), "", pki.CSI, ""})
	}
	for _, want := range all {
		name := want.file
		text, err := os.ReadFile(filepath.Join("..", "..", "..", "..", "deploy", "monitoring", name))
		if err != nil {
			t.Fatal(err)
		}
		var monitor struct {
			Metadata struct{ Namespace string }
			Spec     struct {
				Selector                       metav1.LabelSelector
				Endpoints, PodMetricsEndpoints []endpoint
			}
		}
		if err := yaml.Unmarshal(text, &monitor); err != nil {
			t.Fatal(err)
		}
		selector, err := metav1.LabelSelectorAsSelector(&monitor.Spec.Selector)
		if err != nil || selector.Empty() || !selector.Matches(labels.Set(want.pod.Labels)) || monitor.Metadata.Namespace != c.Namespace {
			t.Errorf("%s selects %v, and there are %v: %v", name, selector, want.pod.Labels, err)
		}
		list := slices.Concat(monitor.Spec.Endpoints, monitor.Spec.PodMetricsEndpoints)
		if len(list) != 1 || list[0].Port != want.port {
			t.Fatalf("%s reads %+v", name, list)
		}
		tls := list[0].TLSConfig
		if tls.CA.Secret.Name != secret || tls.Cert.Secret.Name != secret || tls.KeySecret.Name != secret || tls.ServerName != want.role.Host() {
			t.Errorf("%s trusts and shows %+v", name, tls)
		}
		for _, key := range []string{tls.CA.Secret.Key, tls.Cert.Secret.Key, tls.KeySecret.Key} {
			if _, ok := pki.Files(nil, pki.Pair{})[key]; !ok {
				t.Errorf("%s wants the key %q of the Secret", name, key)
			}
		}
		if want.port != "" {
			continue
		}
		index := slices.IndexFunc(list[0].Relabelings, func(r relabeling) bool { return r.TargetLabel == "__address__" })
		if index < 0 {
			t.Fatalf("%s does not say at which port", name)
		}
		at, port, _ := strings.Cut(list[0].Relabelings[index].Replacement, ":")
		if at != "$1" || !slices.Contains(want.pod.Spec.Containers[0].Args, "--metrics-listen="+want.at+":"+port) {
			t.Errorf("%s reads %s, and the process has %v", name, list[0].Relabelings[index].Replacement, want.pod.Spec.Containers[0].Args)
		}
	}
}

// csiService returns the pod template of a CSI service and checks that it mounts its certificate from a Secret.
func csiService(t *testing.T, file, secret string) corev1.PodTemplateSpec {
	t.Helper()
	text, err := deploy.CSI.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var object appsv1.Deployment // a DaemonSet has its template in the same place
	if err := yaml.Unmarshal(text, &object); err != nil {
		t.Fatal(err)
	}
	pod := object.Spec.Template
	at := slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Secret != nil && v.Secret.SecretName == secret })
	if at < 0 || !slices.ContainsFunc(pod.Spec.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool {
		return m.Name == pod.Spec.Volumes[at].Name && m.MountPath == "/etc/holdfast/certs"
	}) {
		t.Errorf("%s does not mount %s where holdfastd csi looks for certificates", file, secret)
	}
	return pod
}
