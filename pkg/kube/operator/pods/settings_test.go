package pods

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

const customized = `
placement:
  all:
    tolerations: [{key: storage, operator: Exists}]
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [elsewhere]}]}]
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack}]
    topologySpreadConstraints: [{topologyKey: zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule}]
  mon: {tolerations: [{key: control-plane, operator: Exists}]}
priorityClassNames: {all: storage, osd: storage-high}
labels: {all: {team: storage, tier: any}, osd: {tier: disk}}
annotations: {all: {sidecar.istio.io/inject: "false"}}
`

func customizedCluster(t *testing.T) Cluster {
	t.Helper()
	var spec v1alpha1.CephClusterSpec
	if err := yaml.UnmarshalStrict([]byte(customized), &spec); err != nil {
		t.Fatal(err)
	}
	return Cluster{Name: "ceph", Settings: SettingsOf(spec), PullSecrets: []corev1.LocalObjectReference{{Name: "registry"}}}
}

func tolerates(pod *corev1.PodTemplateSpec, key string) bool {
	return slices.ContainsFunc(pod.Spec.Tolerations, func(t corev1.Toleration) bool { return t.Key == key })
}

func TestSettingsReachEveryPod(t *testing.T) {
	for kind, pod := range podsOf(customizedCluster(t), "n1") {
		class, tier := "storage", "any"
		if kind == "osd" {
			class, tier = "storage-high", "disk"
		}
		if pod.Spec.PriorityClassName != class || pod.Labels["tier"] != tier || pod.Labels["team"] != "storage" ||
			pod.Labels["app.kubernetes.io/part-of"] != "holdfast" || pod.Annotations["sidecar.istio.io/inject"] != "false" {
			t.Errorf("%s: class %s, labels %v, annotations %v", kind, pod.Spec.PriorityClassName, pod.Labels, pod.Annotations)
		}
		if !tolerates(pod, "storage") || tolerates(pod, "control-plane") != (kind == "mon") || len(pod.Spec.ImagePullSecrets) != 1 {
			t.Errorf("%s: tolerations %v, pull secrets %v", kind, pod.Spec.Tolerations, pod.Spec.ImagePullSecrets)
		}
	}
}

func TestAffinityMovesOnlyDaemonsWithoutAStore(t *testing.T) {
	all := podsOf(customizedCluster(t), "n1")
	for _, kind := range []string{"mon", "osd", "agent", "rescue"} {
		if pod := all[kind]; NodeOfPod(pod) != "n1" || pod.Spec.Affinity.PodAntiAffinity != nil || pod.Spec.TopologySpreadConstraints != nil {
			t.Errorf("%s is not bound to its node alone: %+v", kind, pod.Spec.Affinity)
		}
	}
	for _, kind := range []string{"mgr", "mds", "rgw"} {
		pod, apart := all[kind], all[kind].Spec.Affinity.PodAntiAffinity
		if NodeOfPod(pod) != "" || pod.Spec.Affinity.NodeAffinity == nil || len(pod.Spec.TopologySpreadConstraints) != 1 ||
			len(apart.RequiredDuringSchedulingIgnoredDuringExecution) != 1 || len(apart.PreferredDuringSchedulingIgnoredDuringExecution) != 1 {
			t.Errorf("%s: %+v", kind, pod.Spec.Affinity)
		}
	}
}

func TestAFileSystemsSettingsApplyOnlyToItsOwnServers(t *testing.T) {
	c := customizedCluster(t)
	own := v1alpha1.PodSettings{
		PriorityClassName: "files", Labels: &v1alpha1.PodLabels{"tier": "files"},
		Placement: &v1alpha1.Placement{Tolerations: []corev1.Toleration{{Key: "fast"}}},
	}
	limit := &corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("3Gi")}}
	pod := &c.With(config.MDS, own, limit).MetadataServer("files-a").Spec.Template
	if pod.Spec.PriorityClassName != "files" || pod.Labels["tier"] != "files" || !tolerates(pod, "fast") || !tolerates(pod, "storage") ||
		pod.Spec.Containers[0].Resources.Limits.Memory().String() != "3Gi" {
		t.Errorf("its own server: %+v", pod)
	}
	if pod = &c.MetadataServer("other-a").Spec.Template; pod.Labels["tier"] != "any" || tolerates(pod, "fast") {
		t.Errorf("another server: %+v", pod)
	}
}

func TestDefaultRequestsFillOnlyGaps(t *testing.T) {
	users := corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("200Mi")}}
	c := Cluster{Resources: map[string]corev1.ResourceRequirements{"mon": users}}
	for kind, pod := range podsOf(c, "n1") {
		AddDefaultRequests(&pod.Spec)
		for _, container := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			// A default request above the user's limit would make the pod invalid.
			r, limited := container.Resources, container.Name == "mon"
			if r.Requests.Cpu().IsZero() || r.Requests.Memory().IsZero() != limited || len(r.Limits) > 0 != limited {
				t.Errorf("container %s of %s: %+v", container.Name, kind, r)
			}
		}
	}
	if c.Resources["mon"].Requests != nil {
		t.Error("the CephCluster's resources were changed")
	}
}

func TestLongNodeNamesFitLabelsAndNames(t *testing.T) {
	short := strings.Repeat("n", 63)
	if NodeKey(short) != short {
		t.Errorf("the objects of an existing node are renamed to %s", NodeKey(short))
	}
	c, keys := Cluster{Name: strings.Repeat("c", 40)}, map[string]bool{}
	for _, node := range []string{short + "1", short + "2", short[:51] + "." + short, strings.Repeat(short+".", 3) + short[:61]} {
		keys[NodeKey(node)] = true
		problems := slices.Concat(content.IsLabelValue(NodeKey(node)), content.IsDNS1123Subdomain(c.Agent(node, Selection{}, nil).Name),
			content.IsDNS1123Subdomain(c.Rescue(node, nil).Name),
			content.IsDNS1123Subdomain(c.Certificate(pki.Identity{Role: pki.Agent, Name: node}).Name))
		for _, pod := range podsOf(c, node) {
			for _, value := range pod.Labels {
				problems = append(problems, content.IsLabelValue(value)...)
			}
		}
		if len(problems) > 0 {
			t.Errorf("%s: %q", node, problems)
		}
	}
	if len(keys) != 4 {
		t.Errorf("two nodes have one key: %v", keys)
	}
}
