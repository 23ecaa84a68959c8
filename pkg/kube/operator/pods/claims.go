package pods

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// The labels of claims and of their pods.
const (
	LabelDeviceSet = "holdfast.io/device-set"
	LabelOSDUUID   = "holdfast.io/osd-uuid"
	// labelMovable marks a monitor or an OSD whose node the scheduler chooses.
	labelMovable = "holdfast.io/movable"
)

// LUKSKeyFile is the entry with the LUKS key in the Secret of an OSD on a claim.
const LUKSKeyFile = "luks"

// ClaimDevices names the claims of an OSD. The OSD's Secret has the name of the data claim.
type ClaimDevices struct {
	UUID      string
	Data, DB  string // DB may be ""
	Encrypted bool
}

// ClaimOSD describes the pod of an OSD on a PersistentVolumeClaim.
type ClaimOSD struct {
	ClaimDevices

	ID  int
	Set v1alpha1.DeviceSet
	// Format selects the pod that creates the OSD without starting it. Fresh lets it overwrite unrecognised bytes.
	Format, Fresh bool
	// Host is the CRUSH host. It is also the node, unless the OSD is portable and runs on any node with the labels in Topology.
	Host     string
	Portable bool
	Topology map[string]string
	ExpandTo storage.Bytes
	Stopped  bool
	// RestartedFor is an annotation of the pod, so a new value restarts the OSD.
	RestartedFor string
}

// OSDOnClaim returns the Deployment of an OSD on a claim. Its pod has no access to the node, unless it needs dm-crypt.
func (c Cluster) OSDOnClaim(o ClaimOSD) *appsv1.Deployment {
	r := config.OSDRef(o.ID)
	c = c.forDeviceSet(o)
	d := c.daemon(r, o.Data)
	d.Spec.RevisionHistoryLimit = new(int32(0)) // a rollback must not bring back the pod that formats
	if o.Stopped {
		d.Spec.Replicas = new(int32(0))
	}
	pod := &d.Spec.Template
	pod.Labels = merged(pod.Labels, map[string]string{LabelDeviceSet: o.Set.Name, LabelOSDUUID: o.UUID})
	if o.RestartedFor != "" {
		pod.Annotations = merged(pod.Annotations, map[string]string{"holdfast.io/restarted-for": o.RestartedFor})
	}
	pod.Spec.SchedulerName = o.Set.SchedulerName
	// The device file belongs to root.
	pod.Spec.SecurityContext = &corev1.PodSecurityContext{RunAsUser: new(int64(0)), SeccompProfile: pod.Spec.SecurityContext.SeccompProfile}
	keysVolume(&pod.Spec).Items = nil
	o.attach(&pod.Spec)
	container := &pod.Spec.Containers[0]
	c.addOSDMemoryLimits(container)
	container.TerminationMessagePolicy = corev1.TerminationMessageFallbackToLogsOnError
	container.StartupProbe, container.LivenessProbe = nil, nil // checking or expanding a large store can take hours
	if o.Format {
		container.Args = append(container.Args, "--claim-format", "--claim-fresh="+strconv.FormatBool(o.Fresh))
		container.ReadinessProbe.Exec.Command, container.ReadinessProbe.PeriodSeconds = []string{"test", "-e", dir + "/" + daemon.FormattedFile},
			2
	} else {
		container.Args[1] = "--node=" + o.Host
		container.Args = append(container.Args, ExpandFlag(o.ExpandTo))
	}
	if o.Format || o.Portable || o.Host == "" {
		c.spreadOSD(pod, o)
	} else {
		pinToData(pod, o.Host)
	}
	c.customize(pod, string(r.Kind))
	return d
}

// ExpandFlag returns the argument with which an OSD's pod expands the OSD to a size before it starts.
func ExpandFlag(size storage.Bytes) string { return fmt.Sprintf("--claim-expand-to=%d", int64(size)) }

// attach gives a pod's first container the devices. For an encrypted OSD, the pod must mount the OSD's Secret at keysDir.
func (d ClaimDevices) attach(pod *corev1.PodSpec) {
	container := &pod.Containers[0]
	container.Args = append(container.Args, "--claim-uuid="+d.UUID)
	for _, use := range [][2]string{{"claim-device", d.Data}, {"claim-db", d.DB}} {
		if name, claim := use[0], use[1]; claim != "" {
			device := "/dev/holdfast-" + name
			pod.Volumes = append(pod.Volumes, claimVolume(name, claim))
			container.VolumeDevices = append(container.VolumeDevices, corev1.VolumeDevice{Name: name, DevicePath: device})
			container.Args = append(container.Args, "--"+name+"="+device)
		}
	}
	if d.Encrypted {
		container.Args = append(container.Args, "--claim-key-file="+keysDir+"/"+LUKSKeyFile)
		container.SecurityContext = &corev1.SecurityContext{Privileged: new(true), RunAsUser: new(int64(0))}
	}
}

func claimVolume(name, claim string) corev1.Volume {
	return corev1.Volume{
		Name: name, VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}},
	}
}

func keysVolume(pod *corev1.PodSpec) *corev1.SecretVolumeSource {
	if i := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == "keys" }); i >= 0 {
		return pod.Volumes[i].Secret
	}
	return nil
}

// KeyringSecret returns the name of the Secret from which a daemon's pod reads its key. It is "" for an OSD on a node's disk.
func KeyringSecret(d *appsv1.Deployment) string {
	return cmp.Or(keysVolume(&d.Spec.Template.Spec), &corev1.SecretVolumeSource{}).SecretName
}

// forDeviceSet returns the cluster with an OSD's settings. As in Rook, the set's placement takes the place of spec.placement.osd, and a
// node must match the node affinities of all placements.
func (c Cluster) forDeviceSet(o ClaimOSD) Cluster {
	s := c.Settings[string(config.OSD)]
	s.Placement = c.Settings[v1alpha1.AllDaemons].Placement
	placements := []*v1alpha1.Placement{o.Set.Placement}
	if o.Format {
		placements = append(placements, o.Set.PreparePlacement)
	} else if p := o.Set.PreparePlacement; p != nil { // the volume may only be reachable from such nodes
		placements = append(placements, &v1alpha1.Placement{Tolerations: p.Tolerations})
	}
	for _, p := range placements {
		if p != nil {
			both := intersect(s.NodeAffinity, p.NodeAffinity)
			s = s.Override(v1alpha1.PodSettings{Placement: p})
			s.NodeAffinity = both
		}
	}
	c.Settings = merged(c.Settings, map[string]Settings{string(config.OSD): s})
	if r := o.Set.Resources; r != nil && len(r.Limits)+len(r.Requests) > 0 {
		return c.With(config.OSD, v1alpha1.PodSettings{}, r)
	}
	return c
}

// intersect returns the affinity for the nodes that match both a and b.
func intersect(a, b *corev1.NodeAffinity) *corev1.NodeAffinity {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	x, y := a.RequiredDuringSchedulingIgnoredDuringExecution, b.RequiredDuringSchedulingIgnoredDuringExecution
	required := cmp.Or(x, y)
	if x != nil && y != nil {
		required = &corev1.NodeSelector{}
		for _, s := range x.NodeSelectorTerms {
			for _, t := range y.NodeSelectorTerms {
				required.NodeSelectorTerms = append(required.NodeSelectorTerms, corev1.NodeSelectorTerm{
					MatchExpressions: slices.Concat(s.MatchExpressions, t.MatchExpressions), MatchFields: slices.Concat(s.MatchFields, t.MatchFields),
				})
			}
		}
	}
	return &corev1.NodeAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: required,
		PreferredDuringSchedulingIgnoredDuringExecution: slices.Concat(a.PreferredDuringSchedulingIgnoredDuringExecution,
			b.PreferredDuringSchedulingIgnoredDuringExecution),
	}
}

// spreadOSD prefers different zones and nodes. Nodes are not a second constraint, which the scheduler would ignore without zone labels.
func (c Cluster) spreadOSD(pod *corev1.PodTemplateSpec, o ClaimOSD) {
	c.letSchedulerChoose(pod, config.OSD, o.Topology)
	isForZones := func(t corev1.TopologySpreadConstraint) bool { return t.TopologyKey == corev1.LabelTopologyZone }
	isSoft := func(t corev1.TopologySpreadConstraint) bool { return t.WhenUnsatisfiable == corev1.ScheduleAnyway }
	if own := pod.Spec.TopologySpreadConstraints; o.Format && !slices.ContainsFunc(own, isForZones) && !slices.ContainsFunc(own, isSoft) {
		pod.Spec.TopologySpreadConstraints = append(slices.Clone(own), corev1.TopologySpreadConstraint{
			MaxSkew: 1, TopologyKey: corev1.LabelTopologyZone, WhenUnsatisfiable: corev1.ScheduleAnyway,
			LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{LabelCluster: c.Name, LabelDeviceSet: o.Set.Name}},
		})
	}
}

// letSchedulerChoose runs a daemon with a claim on any node that has the given labels, preferably apart from others of its kind.
func (c Cluster) letSchedulerChoose(pod *corev1.PodTemplateSpec, kind config.Kind, nodeLabels map[string]string) {
	pod.Labels = withLabel(pod.Labels, labelMovable, "true")
	pod.Spec.NodeSelector = merged(nodeLabels, map[string]string{corev1.LabelOSStable: "linux"})
	pod.Spec.Affinity, pod.Spec.Tolerations = c.preferApart(kind), nil
	c.place(&pod.Spec, string(kind))
}

// moveToClaim replaces the node's directories in a monitor's pod. The claim has the same layout as HostDir, so a rescue reads both alike.
func (c Cluster) moveToClaim(pod *corev1.PodTemplateSpec, m daemon.Monitor) {
	spec, subPaths := &pod.Spec, map[string]string{}
	spec.Volumes = append(slices.DeleteFunc(spec.Volumes, func(v corev1.Volume) bool {
		if v.HostPath != nil {
			subPaths[v.Name] = strings.TrimPrefix(v.HostPath.Path, c.HostDir+"/")
		}
		return v.HostPath != nil
	}), claimVolume("claim", m.Claim))
	for _, container := range slices.Concat(spec.InitContainers, spec.Containers) {
		for i, mount := range container.VolumeMounts {
			if subPath, isOnNode := subPaths[mount.Name]; isOnNode {
				container.VolumeMounts[i].Name, container.VolumeMounts[i].SubPath = "claim", subPath
			}
		}
	}
	spec.SecurityContext.SELinuxOptions, spec.SecurityContext.FSGroupChangePolicy = nil, new(corev1.FSGroupChangeOnRootMismatch)
	var zone map[string]string
	if m.Zone != "" {
		zone = map[string]string{corev1.LabelTopologyZone: m.Zone}
	}
	c.letSchedulerChoose(pod, config.Mon, zone)
	if !c.MonitorsShareNodes {
		required := &spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
		*required = append(*required, c.sameNodeAs(config.Mon))
	}
}
