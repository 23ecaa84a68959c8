package operator

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/deploy"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// installed returns a CSI service as `kubectl apply -k deploy/` of an earlier version created it.
func installed[T client.Object](t *testing.T, file string, into T) T {
	t.Helper()
	text, err := deploy.CSI.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text = bytes.ReplaceAll(text, []byte("            - --metrics-listen=:9287 # once there is a certificate: docs/guides/monitoring.md\n"),
		nil)
	if err := yaml.Unmarshal(text, into); err != nil {
		t.Fatal(err)
	}
	return into
}

func TestTheOperatorTakesOverCSIServicesThatNobodyChanged(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(*appsv1.DaemonSet)
		over   bool
	}{
		{"as deploy/ has it", func(*appsv1.DaemonSet) {}, true},
		{"with another image and other resources", func(d *appsv1.DaemonSet) {
			d.Spec.Template.Spec.Containers[0].Image, d.Spec.Template.Spec.Containers[0].Resources.Requests = "registry/holdfast:0.1", nil
		}, true},
		{"with an argument more", func(d *appsv1.DaemonSet) {
			d.Spec.Template.Spec.Containers[0].Args = append(d.Spec.Template.Spec.Containers[0].Args,
				"--topology-labels=topology.kubernetes.io/zone")
		}, false},
		{"with another directory of kubelet", func(d *appsv1.DaemonSet) {
			d.Spec.Template.Spec.Volumes[0].HostPath.Path = "/var/snap/kubelet"
		}, false},
		{"of a chart", func(d *appsv1.DaemonSet) { d.Labels[workloads.LabelManager] = "Helm" }, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			before := installed(t, "csi/node.yaml", &appsv1.DaemonSet{})
			test.change(before)
			c := bed(t, before)
			c.Kubelet = deploy.Kubelet
			for range 2 {
				if err := c.runCSI(t.Context(), false); err != nil {
					t.Fatal(err)
				}
			}
			var now appsv1.DaemonSet
			if err := c.Get(t.Context(), client.ObjectKeyFromObject(before), &now); err != nil {
				t.Fatal(err)
			}
			container := now.Spec.Template.Spec.Containers[0]
			todays := slices.ContainsFunc(container.Args, func(a string) bool { return strings.HasSuffix(a, ":9287") })
			if todays != test.over || (container.Image == c.Image) != test.over ||
				(now.Labels[workloads.LabelManager] == workloads.ManagerName) != test.over {
				t.Errorf("it runs %s with %v, labelled %v", container.Image, container.Args, now.Labels)
			}
			// The other services were not requested.
			err := c.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: "holdfast-csi-rbd"}, &appsv1.Deployment{})
			if !apierrors.IsNotFound(err) {
				t.Errorf("the RBD controller is there as well: %v", err)
			}
			if err := c.runCSI(t.Context(), true); err != nil {
				t.Fatal(err)
			}
			if err := c.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: "holdfast-csi-rbd"}, &appsv1.Deployment{}); err != nil {
				t.Errorf("a CephCluster has no RBD controller: %v", err)
			}
		})
	}
}

func TestTheCSIServicesMountKubeletsDirectoryWhereItIs(t *testing.T) {
	c, node := bed(t), installed(t, "csi/node.yaml", &appsv1.DaemonSet{})
	c.Kubelet = "/srv/kubelet"
	if err := c.runCSI(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	if err := c.Get(t.Context(), client.ObjectKeyFromObject(node), node); err != nil {
		t.Fatal(err)
	}
	if pod := node.Spec.Template.Spec.String(); strings.Contains(pod, deploy.Kubelet) || !strings.Contains(pod, "Path:/srv/kubelet") {
		t.Error(pod)
	}
}
