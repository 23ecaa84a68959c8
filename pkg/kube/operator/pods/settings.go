package pods

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// Settings are the user's settings for the pods of one kind.
type Settings struct {
	v1alpha1.Placement

	PriorityClass       string
	Labels, Annotations map[string]string
}

// Override returns a copy of the settings, overridden by the given settings. Tolerations, labels and annotations are merged instead of
// replaced.
func (s Settings) Override(more v1alpha1.PodSettings) Settings {
	if p := more.Placement; p != nil {
		s.NodeAffinity, s.PodAffinity = cmp.Or(p.NodeAffinity, s.NodeAffinity), cmp.Or(p.PodAffinity, s.PodAffinity)
		s.PodAntiAffinity, s.Tolerations = cmp.Or(p.PodAntiAffinity, s.PodAntiAffinity), slices.Concat(p.Tolerations, s.Tolerations)
		if p.TopologySpreadConstraints != nil {
			s.TopologySpreadConstraints = p.TopologySpreadConstraints
		}
	}
	if more.Labels != nil {
		s.Labels = merged(s.Labels, *more.Labels)
	}
	if more.Annotations != nil {
		s.Annotations = merged(s.Annotations, *more.Annotations)
	}
	s.PriorityClass = cmp.Or(more.PriorityClassName, s.PriorityClass)
	return s
}

// SettingsOf returns a cluster's settings for each kind of pod.
func SettingsOf(spec v1alpha1.CephClusterSpec) map[string]Settings {
	all := Settings{}.Override(spec.PodsOf(v1alpha1.AllDaemons))
	byKind := map[string]Settings{v1alpha1.AllDaemons: all}
	for _, kind := range []config.Kind{config.Mon, config.Mgr, config.OSD, config.MDS, config.RGW, agentKind} {
		byKind[string(kind)] = all.Override(spec.PodsOf(string(kind)))
	}
	return byKind
}

// With returns the cluster with the settings of one file system or object store. resources may be nil.
func (c Cluster) With(kind config.Kind, settings v1alpha1.PodSettings, resources *corev1.ResourceRequirements) Cluster {
	c.Settings = merged(c.Settings, map[string]Settings{string(kind): c.Settings[string(kind)].Override(settings)})
	if resources != nil {
		c.Resources = merged(c.Resources, map[string]corev1.ResourceRequirements{string(kind): *resources})
	}
	return c
}

// merged returns a new map in which the entries of over replace those of base, or nil if both are empty.
func merged[V any](base, over map[string]V) map[string]V {
	if len(base)+len(over) == 0 {
		return nil
	}
	all := map[string]V{}
	maps.Copy(all, base)
	maps.Copy(all, over)
	return all
}

// customize applies the settings that every pod gets. A pod that is bound to a node gets only these settings and no placement rules,
// because its daemon must keep running even if a label is removed from the node.
func (c Cluster) customize(pod *corev1.PodTemplateSpec, kind string) {
	s := c.Settings[kind]
	pod.Labels, pod.Annotations = merged(s.Labels, pod.Labels), merged(s.Annotations, pod.Annotations)
	pod.Spec.PriorityClassName = cmp.Or(s.PriorityClass, pod.Spec.PriorityClassName)
	pod.Spec.Tolerations = slices.Concat(pod.Spec.Tolerations, s.Tolerations)
	pod.Spec.ImagePullSecrets = c.PullSecrets
}

// place applies the placement settings to a pod that is not bound to a node. The user's anti-affinity rules are added to the pod's default
// rules.
func (c Cluster) place(pod *corev1.PodSpec, kind string) {
	s := c.Settings[kind]
	pod.TopologySpreadConstraints = s.TopologySpreadConstraints
	pod.Affinity = cmp.Or(pod.Affinity, &corev1.Affinity{})
	pod.Affinity.NodeAffinity, pod.Affinity.PodAffinity = s.NodeAffinity.DeepCopy(), s.PodAffinity.DeepCopy()
	if theirs := s.PodAntiAffinity.DeepCopy(); theirs != nil {
		if ours := pod.Affinity.PodAntiAffinity; ours != nil {
			preferred := &theirs.PreferredDuringSchedulingIgnoredDuringExecution
			*preferred = append(*preferred, ours.PreferredDuringSchedulingIgnoredDuringExecution...)
		}
		pod.Affinity.PodAntiAffinity = theirs
	}
}
