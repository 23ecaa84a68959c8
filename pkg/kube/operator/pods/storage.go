package pods

import (
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// agentMetricsPort is the port of the agents' metrics. No container declares it, because Kubernetes would then schedule only one cluster's
// agent on a node.
const agentMetricsPort = 9284

// mdadmDir is the directory of the lock that keeps the node's udev from assembling an array while the agent creates it.
const mdadmDir = "/run/mdadm"

// agentKind is the kind of the agents' pods in labels.
const agentKind = "agent"

// agentCerts is the directory of the certificate that identifies a node to the coordinators.
const agentCerts = "/etc/holdfast/certs"

// AgentSecret returns the name of the Secret with the agents' key.
func AgentSecret(cluster string) string { return cluster + "-agent" }

// AgentName returns the name of the DaemonSet of a node's agent.
func AgentName(cluster, node string) string { return cluster + "-agent-" + NodeKey(node) }

// AgentKeyring returns the Secret that holds the agents' key.
func (c Cluster) AgentKeyring(keyring []byte) *corev1.Secret {
	return &corev1.Secret{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: c.meta(AgentSecret(c.Name), map[string]string{LabelCluster: c.Name, LabelKind: agentKind}),
		Data:       map[string][]byte{keyringFile: keyring},
	}
}

// desiredOSDsDir returns the directory in which a node's agent lists the OSDs that should run. It is empty after a boot.
func (c Cluster) desiredOSDsDir() string { return "/run/holdfast/" + c.FSID }

// Selection selects the blank disks of a node that become OSDs.
type Selection struct {
	Matches []string // selectors by property, such as size=4TB..
	Disks   []string // disk IDs, or names below /dev/disk/by-id or /dev/disk/by-path
	Paths   []string // regular expressions for the by-id and by-path names
	Classes []string // the device classes of the OSDs, as osd.ParseClasses reads them
	// DB names the device for the OSDs' DBs, or is "". DBSize is the size of each DB; 0 means the default.
	DB     string
	DBSize storage.Bytes
}

// arguments returns the agent's flags for the selection. The list is never empty, because an agent only reports unselected disks if it has
// a selection flag.
func (s Selection) arguments() (list []string) {
	for _, match := range s.Matches {
		list = append(list, "--take="+match)
	}
	for _, name := range s.Disks {
		list = append(list, "--take-disk="+name)
	}
	for _, expression := range s.Paths {
		list = append(list, "--take-path="+expression)
	}
	if list == nil {
		list = []string{"--take="}
	}
	for _, rule := range s.Classes {
		list = append(list, "--take-class="+rule)
	}
	if s.DB != "" {
		list = append(list, "--take-db="+s.DB)
	}
	if s.DB != "" && s.DBSize > 0 {
		list = append(list, "--take-db-size="+strconv.FormatInt(int64(s.DBSize), 10))
	}
	return list
}

// Agent returns the DaemonSet that runs one node's agent. The agent has access to all disks but no Kubernetes permissions, and is
// controlled by the coordinators. The devices parameter lists loop devices to treat as disks, for tests.
func (c Cluster) Agent(node string, disks Selection, devices []string) *appsv1.DaemonSet {
	name := AgentName(c.Name, node)
	labels := map[string]string{
		"app.kubernetes.io/part-of": "holdfast", "app.kubernetes.io/name": "holdfast-agent", LabelCluster: c.Name, LabelKind: agentKind,
		LabelDaemon: agentKind,
	}
	args := []string{
		"--data-dir=" + c.hostDir(), "--root=/host", "--node-id=" + node, "--ceph=" + configDir, "--osd-wishes=" + c.desiredOSDsDir(),
		"--coordinators=" + coordinatorapi.FilePrefix + agentCerts + "/" + coordinatorapi.EndpointsFile, "--certs=" + agentCerts,
		"--metrics-listen=[$(HOST_IP)]:" + strconv.Itoa(agentMetricsPort), "--log-format=json",
	}
	args = append(args, disks.arguments()...)
	if c.Encrypt {
		args = append(args, "--encrypt")
	}
	for _, d := range devices {
		args = append(args, "--device="+d)
	}
	if devices != nil {
		args = append(args, "--take-after=0s")
	}
	volumes, mounts := c.agentVolumes(node)
	d := &appsv1.DaemonSet{
		TypeMeta:   metav1.TypeMeta{APIVersion: "apps/v1", Kind: "DaemonSet"},
		ObjectMeta: c.meta(name, labels),
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{
				MatchLabels: map[string]string{LabelCluster: c.Name, LabelKind: agentKind, AnnotationNode: NodeKey(node)},
			},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: withLabel(labels, AnnotationNode, NodeKey(node))},
				Spec: corev1.PodSpec{
					HostPID: true, HostNetwork: true, DNSPolicy: corev1.DNSClusterFirstWithHostNet, AutomountServiceAccountToken: new(false),
					EnableServiceLinks: new(false), PriorityClassName: "system-node-critical", TerminationGracePeriodSeconds: new(int64(60)),
					Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}}, Affinity: onNode(node), Volumes: volumes,
					Containers: []corev1.Container{{
						Name: agentKind, Image: c.Image, ImagePullPolicy: corev1.PullIfNotPresent, Command: []string{"holdfastd", "agent"}, Args: args,
						Env: []corev1.EnvVar{
							{Name: "HOST_IP", ValueFrom: &corev1.EnvVarSource{
								FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: "status.hostIP"},
							}},
							{Name: "DM_DISABLE_UDEV", Value: "1"},           // the container cannot wait for the node's udevd
							{Name: "HOLDFAST_DATA_DIR", Value: c.hostDir()}, // for users who run `holdfast` in the container
							disksByPlace(),
						},
						SecurityContext: &corev1.SecurityContext{Privileged: new(true)}, VolumeMounts: mounts,
					}},
				},
			},
		},
	}
	c.customize(&d.Spec.Template, agentKind)
	return d
}

// agentVolumes returns an agent's volumes and their mounts. File systems of stacks that the agent mounts below /mnt or HostDir/mounts are
// visible on the node. The pod mounts all of /mnt, because kubelet could not create /mnt/holdfast on a read-only root file system.
func (c Cluster) agentVolumes(node string) ([]corev1.Volume, []corev1.VolumeMount) {
	both, fromHost, stacks := new(corev1.MountPropagationBidirectional), new(corev1.MountPropagationHostToContainer), c.HostDir+"/mounts"
	cephFiles := []corev1.VolumeProjection{
		{ConfigMap: &corev1.ConfigMapProjection{
			LocalObjectReference: corev1.LocalObjectReference{Name: MapName(c.Name)},
			Items:                []corev1.KeyToPath{{Key: clusterFile, Path: daemon.ClusterFile}},
		}},
		{Secret: &corev1.SecretProjection{
			LocalObjectReference: corev1.LocalObjectReference{Name: AgentSecret(c.Name)},
			Items:                []corev1.KeyToPath{{Key: keyringFile, Path: daemon.KeyringFile}},
		}},
	}
	volumes := []corev1.Volume{
		existingHostPath("dev", "/dev"), existingHostPath("host", "/"), existingHostPath("mnt", "/mnt"),
		hostPath("data", c.HostDir), hostPath("stacks", stacks), hostPath("run", c.desiredOSDsDir()), hostPath("mdadm", mdadmDir),
		c.certificateFiles("certs", pki.Identity{Role: pki.Agent, Name: node}),
		{Name: "ceph", VolumeSource: corev1.VolumeSource{
			Projected: &corev1.ProjectedVolumeSource{DefaultMode: new(int32(0o400)), Sources: cephFiles},
		}},
	}
	mounts := []corev1.VolumeMount{
		{Name: "dev", MountPath: "/dev"}, {Name: "host", MountPath: "/host", ReadOnly: true, MountPropagation: fromHost},
		{Name: "mnt", MountPath: "/mnt", MountPropagation: both}, c.dataMount(), {Name: "stacks", MountPath: stacks, MountPropagation: both},
		{Name: "run", MountPath: c.desiredOSDsDir()}, {Name: "mdadm", MountPath: mdadmDir},
		{Name: "ceph", MountPath: configDir, ReadOnly: true}, {Name: "certs", MountPath: agentCerts, ReadOnly: true},
	}
	// Drop any mount below /mnt, because it would propagate to the node again each time the pod starts. The directory is still accessible
	// through the /mnt mount.
	return volumes, slices.DeleteFunc(mounts, func(m corev1.VolumeMount) bool {
		return m.Name != "mnt" && strings.HasPrefix(path.Clean(m.MountPath)+"/", "/mnt/")
	})
}

// disksByPlace returns the environment variable that makes disks without a WWN or a serial number usable.
func disksByPlace() corev1.EnvVar { return corev1.EnvVar{Name: disk.ByPlaceVariable, Value: "true"} }

// dataMount returns the volume mount for HostDir. Unmounts on the node propagate into the pod, so that the pod does not keep a
// stack's file system in use.
func (c Cluster) dataMount() corev1.VolumeMount {
	return corev1.VolumeMount{Name: "data", MountPath: c.HostDir, MountPropagation: new(corev1.MountPropagationHostToContainer)}
}

// OSD returns the Deployment that runs an OSD on the node that has its disk, whenever that node's agent requests it.
func (c Cluster) OSD(id int, node string) *appsv1.Deployment {
	r := config.OSDRef(id)
	d := c.daemon(r, "")
	spec := &d.Spec.Template.Spec
	pinToData(&d.Spec.Template, node)
	spec.SecurityContext = nil // the OSD opens the disk, as root
	spec.Volumes = []corev1.Volume{existingHostPath("dev", "/dev"), hostPath("data", c.HostDir), hostPath("run", c.desiredOSDsDir())}
	o := &spec.Containers[0]
	c.addOSDMemoryLimits(o)
	o.Args = append(o.Args, "--dir="+c.hostDir(), "--osd-wishes="+c.desiredOSDsDir())
	o.SecurityContext = &corev1.SecurityContext{Privileged: new(true)}
	// The agent sees the disks below /host.
	o.VolumeMounts = []corev1.VolumeMount{
		{Name: "dev", MountPath: "/dev"}, {Name: "dev", MountPath: "/host/dev"}, c.dataMount(),
		{Name: "run", MountPath: c.desiredOSDsDir()},
	}
	// An OSD may legitimately be stopped for hours, for example while a plan works on its disk.
	o.StartupProbe, o.LivenessProbe = nil, nil
	o.ReadinessProbe.Exec.Command = append(o.ReadinessProbe.Exec.Command, "--dir="+c.hostDir())
	c.customize(&d.Spec.Template, string(r.Kind))
	return d
}

func (c Cluster) addOSDMemoryLimits(o *corev1.Container) {
	if limits := c.Resources[string(config.OSD)].Limits; !limits.Memory().IsZero() { // the OSD sizes its caches from this limit
		o.Env = append(o.Env, memoryLimit("POD_MEMORY_LIMIT"))
	}
	o.Env = append(o.Env, memoryLimit(daemon.MemoryLimitVariable))
}

// NodeOf returns the node that a daemon is bound to by its store; "" for a stateless daemon.
func NodeOf(d *appsv1.Deployment) string { return NodeOfPod(&d.Spec.Template) }

// NodeOfPod is like NodeOf, but takes the pod template of any workload.
func NodeOfPod(pod *corev1.PodTemplateSpec) string {
	switch config.Kind(pod.Labels[LabelKind]) {
	case config.Mgr, config.MDS, config.RGW: // the node affinity of these daemons comes from the user
		return ""
	}
	if pod.Labels[labelMovable] != "" {
		return ""
	}
	affinity := pod.Spec.Affinity
	if affinity == nil || affinity.NodeAffinity == nil || affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return ""
	}
	for _, term := range affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms {
		for _, field := range term.MatchFields {
			return field.Values[0]
		}
	}
	return ""
}

// pinToData binds a daemon to the node that has its data. Autoscalers must not remove that node. Karpenter ignores matchFields, and would
// expect the pod to start elsewhere.
func pinToData(pod *corev1.PodTemplateSpec, node string) {
	pod.Spec.Affinity, pod.Spec.Tolerations = onNode(node), tolerateUnreachable()
	pod.Annotations = merged(pod.Annotations, map[string]string{
		doNotDisrupt: "true", "cluster-autoscaler.kubernetes.io/safe-to-evict": "false",
	})
}

const doNotDisrupt = "karpenter.sh/do-not-disrupt"

// NodeWithData returns the node that has a daemon's data, or "" if the daemon has none or can move.
func NodeWithData(pod *corev1.PodTemplateSpec) string {
	if pod.Annotations[doNotDisrupt] != "true" {
		return ""
	}
	return NodeOfPod(pod)
}

func onNode(node string) *corev1.Affinity {
	return &corev1.Affinity{
		NodeAffinity: &corev1.NodeAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
				MatchFields: []corev1.NodeSelectorRequirement{{Key: "metadata.name", Operator: corev1.NodeSelectorOpIn, Values: []string{node}}},
			}}},
		},
	}
}

// existingHostPath returns a hostPath volume for a directory that every node has.
func existingHostPath(name, path string) corev1.Volume {
	return corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path}}}
}

// hostPath returns a volume for a directory that kubelet creates. Nodes with a read-only root allow that only below /var and /run.
func hostPath(name, path string) corev1.Volume {
	return corev1.Volume{
		Name: name, VolumeSource: corev1.VolumeSource{
			HostPath: &corev1.HostPathVolumeSource{Path: path, Type: new(corev1.HostPathDirectoryOrCreate)},
		},
	}
}

// withLabel returns the labels with one label added.
func withLabel(labels map[string]string, key, value string) map[string]string {
	all := maps.Clone(labels)
	all[key] = value
	return all
}
