package v1alpha1

import corev1 "k8s.io/api/core/v1"

// AllDaemons is the key of the settings that apply to every kind of daemon.
const AllDaemons = "all"

// Placement selects the nodes of one kind of daemon. Monitors and OSDs stay on the node that has their store, so only NodeAffinity and
// Tolerations apply to them.
type Placement struct {
	// +optional
	NodeAffinity *corev1.NodeAffinity `json:"nodeAffinity,omitempty"`
	// +optional
	PodAffinity *corev1.PodAffinity `json:"podAffinity,omitempty"`
	// +optional
	PodAntiAffinity *corev1.PodAntiAffinity `json:"podAntiAffinity,omitempty"`
	// +optional
	// +listType=atomic
	Tolerations []corev1.Toleration `json:"tolerations,omitempty"`
	// +optional
	// +listType=atomic
	TopologySpreadConstraints []corev1.TopologySpreadConstraint `json:"topologySpreadConstraints,omitempty"`
}

// PodLabels are additional labels of pods.
//
// +kubebuilder:validation:MaxProperties=100
// +kubebuilder:validation:XValidation:rule="self.all(key, !key.startsWith('holdfast.io/') && key != 'app.kubernetes.io/name' && key != 'app.kubernetes.io/part-of')",message="labels: the operator finds its pods by holdfast.io/*, app.kubernetes.io/name and app.kubernetes.io/part-of: use other keys"
type PodLabels map[string]string

// PodAnnotations are additional annotations of pods.
//
// +kubebuilder:validation:MaxProperties=100
// +kubebuilder:validation:XValidation:rule="self.all(key, !key.startsWith('holdfast.io/'))",message="annotations: the prefix holdfast.io/ is reserved for the operator: use other keys"
type PodAnnotations map[string]string

// PodSettings customize the pods of one file system or object store. They override the CephCluster's settings.
type PodSettings struct {
	// +optional
	Placement *Placement `json:"placement,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=253
	PriorityClassName string `json:"priorityClassName,omitempty"`
	// +optional
	Labels *PodLabels `json:"labels,omitempty"`
	// +optional
	Annotations *PodAnnotations `json:"annotations,omitempty"`
}

// PodsOf returns the cluster's entries for one key: a kind of daemon, or AllDaemons.
func (s CephClusterSpec) PodsOf(key string) PodSettings {
	return PodSettings{
		Placement: new(s.Placement[key]), PriorityClassName: s.PriorityClassNames[key],
		Labels: new(s.Labels[key]), Annotations: new(s.Annotations[key]),
	}
}
