package pods

import (
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
)

// cephUser is the user and the group "ceph" of Debian's packages.
const cephUser = 64045

// Paths in a daemon's container.
const (
	dir       = config.PodDir
	configDir = "/etc/holdfast/ceph"
	keysDir   = "/etc/holdfast/keys"
	// identityDir has the cluster's identity, for an init container that runs as root.
	identityDir = "/etc/holdfast/identity"
)

// Monitor returns the Deployment that runs a monitor and a coordinator on the node or the claim that has the monitor's store.
func (c Cluster) Monitor(m daemon.Monitor) *appsv1.Deployment {
	r := config.Ref{Kind: config.Mon, ID: m.ID}
	d := c.daemon(r, IdentityName(c.Name))
	spec := &d.Spec.Template.Spec
	spec.Containers[0].Args[0] = "--address=" + c.listenAddress(m)
	spec.Volumes = append(spec.Volumes, hostPath("store", c.hostDir()+"/"+r.Name()))
	spec.Containers[0].VolumeMounts = append(spec.Containers[0].VolumeMounts, corev1.VolumeMount{
		Name: "store", MountPath: config.Paths{Dir: dir}.Data(r),
	})
	if m.Restored != "" {
		spec.Containers[0].Args = append(spec.Containers[0].Args, "--restored="+m.Restored)
	}
	asRoot := func(more ...corev1.Capability) *corev1.SecurityContext {
		return &corev1.SecurityContext{
			RunAsUser: new(int64(0)), RunAsNonRoot: new(false), AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}, Add: more},
		}
	}
	keep := []string{"install", "--mode=0600", "--target-directory=/kept"}
	var items []corev1.KeyToPath
	for _, name := range rescue.Parts() {
		items, keep = append(items, corev1.KeyToPath{Key: name, Path: name}), append(keep, identityDir+"/"+name)
	}
	spec.InitContainers = []corev1.Container{{
		Name: "directory", Image: c.Image, ImagePullPolicy: corev1.PullIfNotPresent,
		// Kubelet creates both directories with mode 0755. That is too open, because the monitor's store contains all keys, including the
		// keys of encrypted disks.
		Command:         []string{"sh", "-ec", `chown ceph:ceph "$@"; chmod 0700 "$@"`, "sh", "/store", coordinatorDir},
		VolumeMounts:    []corev1.VolumeMount{{Name: "store", MountPath: "/store"}, {Name: "coordinator", MountPath: coordinatorDir}},
		SecurityContext: asRoot("CHOWN", "FOWNER"),
	}, { // this container saves the data that the operator needs if Kubernetes is lost
		Name: "identity", Image: c.Image, ImagePullPolicy: corev1.PullIfNotPresent, Command: keep,
		VolumeMounts:    []corev1.VolumeMount{{Name: "identity", MountPath: identityDir, ReadOnly: true}, {Name: "kept", MountPath: "/kept"}},
		SecurityContext: asRoot(),
	}}
	spec.Volumes = append(spec.Volumes, hostPath("kept", c.hostDir()+"/"+rescue.IdentityDir), corev1.Volume{
		Name: "identity", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{
			SecretName: IdentityName(c.Name), DefaultMode: new(int32(0o400)), Items: items,
		}},
	})
	c.addCoordinator(spec, m)
	// These variables make `kubectl exec ... -- ceph -s` work. This container has the administrator's key anyway, unlike the coordinator's
	// container.
	for _, v := range config.PodAdminEnvironment() {
		spec.Containers[0].Env = append(spec.Containers[0].Env, corev1.EnvVar{Name: v[0], Value: v[1]})
	}
	// SELinux forbids an ordinary container to write to a hostPath volume.
	spec.SecurityContext.SELinuxOptions = &corev1.SELinuxOptions{Type: "spc_t"}
	if m.Claim != "" {
		c.moveToClaim(&d.Spec.Template, m)
	} else {
		pinToData(&d.Spec.Template, m.Node)
	}
	c.customize(&d.Spec.Template, string(r.Kind))
	return d
}

// listenAddress returns the address on which a monitor and its coordinator listen. On the host network, it need not be the node's primary
// address.
func (c Cluster) listenAddress(m daemon.Monitor) string {
	if c.HostNetwork {
		return m.Address
	}
	return "$(POD_IP)"
}

// useRanges makes a daemon choose its addresses from the address ranges. A monitor has a fixed address, and a gateway is only a client.
func (c Cluster) useRanges(container *corev1.Container, kind config.Kind) {
	var args []string
	if len(c.Ranges.Public) > 0 && kind != config.Mon && kind != config.RGW {
		args = append(args, "--public-network="+strings.Join(c.Ranges.Public, ","))
	}
	if len(c.Ranges.Cluster) > 0 && kind == config.OSD {
		args = append(args, "--cluster-network="+strings.Join(c.Ranges.Cluster, ","))
	}
	if args != nil { // the termination message tells the operator that a node has no such address
		container.Args, container.TerminationMessagePolicy = append(container.Args, args...), corev1.TerminationMessageFallbackToLogsOnError
	}
}

// Manager returns the Deployment of a manager.
func (c Cluster) Manager(id string) *appsv1.Deployment {
	return c.scheduleAnywhere(config.Ref{Kind: config.Mgr, ID: id})
}

// MetadataServer returns the Deployment of a metadata server.
func (c Cluster) MetadataServer(id string) *appsv1.Deployment {
	d := c.scheduleAnywhere(config.Ref{Kind: config.MDS, ID: id})
	container := &d.Spec.Template.Spec.Containers[0]
	container.Env = append(container.Env, memoryLimit(daemon.MemoryLimitVariable))
	return d
}

// scheduleAnywhere runs a stateless daemon on any node, preferably apart from others of its kind.
func (c Cluster) scheduleAnywhere(r config.Ref) *appsv1.Deployment {
	d := c.daemon(r, c.ObjectName(r))
	if c.Rebuilt != "" {
		d.Spec.Template.Annotations[AnnotationRebuilt] = c.Rebuilt
	}
	d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelOSStable: "linux"}
	d.Spec.Template.Spec.Affinity = c.preferApart(r.Kind)
	c.customize(&d.Spec.Template, string(r.Kind))
	c.place(&d.Spec.Template.Spec, string(r.Kind))
	// The first toleration that matches a taint applies, so append the default tolerations after the user's.
	d.Spec.Template.Spec.Tolerations = append(d.Spec.Template.Spec.Tolerations, rescheduleQuickly()...)
	return d
}

// preferApart returns the affinity that prefers a node without another daemon of a kind.
func (c Cluster) preferApart(kind config.Kind) *corev1.Affinity {
	return &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
		PreferredDuringSchedulingIgnoredDuringExecution: []corev1.WeightedPodAffinityTerm{{Weight: 100, PodAffinityTerm: c.sameNodeAs(kind)}},
	}}
}

func (c Cluster) sameNodeAs(kind config.Kind) corev1.PodAffinityTerm {
	return corev1.PodAffinityTerm{
		TopologyKey:   corev1.LabelHostname,
		LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{LabelCluster: c.Name, LabelKind: string(kind)}},
	}
}

// daemon returns the common part of all daemons' Deployments. Each runs exactly one pod, even during an update.
func (c Cluster) daemon(r config.Ref, keys string) *appsv1.Deployment {
	labels := c.labels(r)
	probe := func(live bool, every, failures, timeout int32) *corev1.Probe {
		command := []string{"holdfastd", "ceph", "probe", r.Name()}
		if live {
			command = append(command, "--live")
		}
		return &corev1.Probe{
			ProbeHandler:  corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: command}},
			PeriodSeconds: every, FailureThreshold: failures, TimeoutSeconds: timeout,
		}
	}
	field := func(name, path string) corev1.EnvVar {
		return corev1.EnvVar{
			Name: name, ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: path}},
		}
	}
	container := corev1.Container{
		Name: string(r.Kind), Image: c.Image, ImagePullPolicy: corev1.PullIfNotPresent,
		Command: []string{"holdfastd", "ceph", r.Name()}, Args: []string{"--address=$(POD_IP)", "--node=$(NODE_NAME)"},
		Resources: c.Resources[string(r.Kind)],
		Env:       []corev1.EnvVar{field("POD_IP", "status.podIP"), field("NODE_NAME", "spec.nodeName"), field("POD_NAME", "metadata.name")},
		// A daemon may check its store for a long time before it first responds. The probes can be lenient: a daemon that exits is
		// restarted anyway, so they only have to catch a daemon that hangs. On a busy node all daemons respond slowly, and restarting them
		// would only add load.
		StartupProbe: probe(true, 2, 900, 10), ReadinessProbe: probe(false, 10, 3, 10), LivenessProbe: probe(true, 60, 10, 30),
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
		VolumeMounts: []corev1.VolumeMount{
			{Name: "run", MountPath: dir}, {Name: "tmp", MountPath: "/tmp"},
			{Name: "cluster", MountPath: configDir, ReadOnly: true}, {Name: "keys", MountPath: keysDir, ReadOnly: true},
		},
	}
	c.useRanges(&container, r.Kind)
	var resolver corev1.DNSPolicy // the empty value selects the default policy
	if c.HostNetwork {
		resolver = corev1.DNSClusterFirstWithHostNet
	}
	inMemory := &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory} // in memory, because the directory contains keys
	return &appsv1.Deployment{
		TypeMeta:   metav1.TypeMeta{APIVersion: "apps/v1", Kind: "Deployment"},
		ObjectMeta: c.meta(c.ObjectName(r), labels),
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(1)), Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType},
			RevisionHistoryLimit: new(int32(2)),
			Selector:             &metav1.LabelSelector{MatchLabels: map[string]string{LabelCluster: c.Name, LabelDaemon: r.Name()}},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels, Annotations: map[string]string{AnnotationID: c.FSID}},
				Spec: corev1.PodSpec{
					HostNetwork: c.HostNetwork, DNSPolicy: resolver,
					PriorityClassName:            priorityOf(r.Kind),
					AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false), TerminationGracePeriodSeconds: new(int64(60)),
					SecurityContext: &corev1.PodSecurityContext{
						RunAsUser: new(int64(cephUser)), RunAsGroup: new(int64(cephUser)), FSGroup: new(int64(cephUser)), RunAsNonRoot: new(true),
						SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
					},
					Containers: []corev1.Container{container},
					Volumes: []corev1.Volume{
						{Name: "run", VolumeSource: corev1.VolumeSource{EmptyDir: inMemory}},
						{Name: "tmp", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
						{Name: "cluster", VolumeSource: corev1.VolumeSource{
							ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: MapName(c.Name)}},
						}},
						{Name: "keys", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{
							SecretName: keys, DefaultMode: new(int32(0o440)), Items: []corev1.KeyToPath{{Key: keyringFile, Path: keyringFile}},
						}}},
					},
				},
			},
		},
	}
}

// tolerateUnreachable keeps a pod on an unreachable node, because no other node has its store and the daemon may still be working.
func tolerateUnreachable() []corev1.Toleration {
	return []corev1.Toleration{
		{Key: corev1.TaintNodeNotReady, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute},
		{Key: corev1.TaintNodeUnreachable, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute},
	}
}

// rescheduleQuickly returns tolerations that make Kubernetes reschedule a pod soon after its node becomes unreachable. The default of five
// minutes is too long, because a drain may have left all managers on one node.
func rescheduleQuickly() []corev1.Toleration {
	list := tolerateUnreachable()
	for i := range list {
		list[i].TolerationSeconds = new(int64(20))
	}
	return list
}

// priorityOf returns a daemon's priority class. Daemons with a store get the highest, because they cannot move to another node.
func priorityOf(kind config.Kind) string {
	if kind == config.Mon || kind == config.OSD {
		return "system-node-critical"
	}
	return "system-cluster-critical"
}
