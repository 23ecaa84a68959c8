package pods

import (
	"net"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// The ports of the coordinators' API and metrics.
const (
	coordinatorPort = 7480
	metricsPort     = 9285
)

// metricsName is the port name by which prometheus-operator finds the metrics.
const metricsName = "metrics"

// Prometheus is the identity name in Prometheus's viewer certificate.
const Prometheus = "prometheus"

// CephKeyFile is the file with the coordinators' Ceph key, in the directory of their certificate.
const CephKeyFile = "ceph.key"

// Paths in a coordinator's container.
const (
	coordinatorDir   = "/coordinator"
	coordinatorCerts = "/etc/holdfast/certs"
	adminCerts       = "/etc/holdfast/admin" // for users who run `holdfast` in the container
)

// CoordinatorAddresses returns the addresses of the monitors' coordinators. It omits monitors that have not joined yet, whose coordinators
// do not vote.
func CoordinatorAddresses(monitors []daemon.Monitor) (list []string) {
	for _, m := range monitors {
		if !m.Joins {
			list = append(list, CoordinatorAt(m))
		}
	}
	return list
}

// firstCoordinators returns the --members value for a coordinator that has lost its data directory or never had one. Such a coordinator
// needs the votes of these members.
func firstCoordinators(described daemon.Cluster) string {
	var members []string
	for _, m := range described.Monitors {
		if !m.Joins {
			members = append(members, m.ID+"="+CoordinatorAt(m))
		}
	}
	return strings.Join(members, ",")
}

// CoordinatorAt returns the address of the coordinator in a monitor's pod.
func CoordinatorAt(m daemon.Monitor) string {
	return net.JoinHostPort(m.Address, strconv.Itoa(coordinatorPort))
}

// Certificate returns an empty Secret for the certificate of a coordinator or a user.
func (c Cluster) Certificate(identity pki.Identity) *corev1.Secret {
	return &corev1.Secret{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: c.meta(c.certificateName(identity), map[string]string{LabelCluster: c.Name}),
	}
}

// csiCertificate is the Secret that the files in deploy/csi mount.
const csiCertificate = "holdfast-csi-metrics"

func (c Cluster) certificateName(identity pki.Identity) string {
	switch identity.Role {
	case pki.Admin:
		return c.Name + "-admin"
	case pki.CSI:
		return csiCertificate
	}
	return c.Name + "-" + string(identity.Role) + "-" + NodeKey(identity.Name)
}

func (c Cluster) certificateFiles(volume string, identity pki.Identity) corev1.Volume {
	return corev1.Volume{
		Name: volume, VolumeSource: corev1.VolumeSource{
			Secret: &corev1.SecretVolumeSource{SecretName: c.certificateName(identity), DefaultMode: new(int32(0o440))},
		},
	}
}

// addCoordinator adds a coordinator to a monitor's pod. They run together because both need a majority and local storage. The coordinator
// shares the monitor's address.
func (c Cluster) addCoordinator(spec *corev1.PodSpec, m daemon.Monitor) {
	told := func(name, key string) corev1.EnvVar {
		return corev1.EnvVar{
			Name: name, ValueFrom: &corev1.EnvVarSource{
				ConfigMapKeyRef: &corev1.ConfigMapKeySelector{LocalObjectReference: corev1.LocalObjectReference{Name: MapName(c.Name)}, Key: key},
			},
		}
	}
	args := []string{ // IPv6 addresses need the brackets, and IPv4 addresses may have them
		"--dir=" + coordinatorDir, "--certs=" + coordinatorCerts, "--address=" + CoordinatorAt(m),
		"--listen=[" + c.listenAddress(m) + "]:" + strconv.Itoa(coordinatorPort),
		"--metrics-listen=[$(POD_IP)]:" + strconv.Itoa(metricsPort), "--ceph-monitors=$(CEPH_MONITORS)",
		"--ceph-key-file=" + coordinatorCerts + "/" + CephKeyFile, "--log-format=json",
	}
	env := append(slices.Clone(spec.Containers[0].Env), corev1.EnvVar{Name: "HOLDFAST_CERTS", Value: adminCerts},
		told("CEPH_MONITORS", endpointsKey))
	if !m.Later { // later coordinators are added by the existing members
		args, env = append(args, "--members=$(COORDINATORS)"), append(env, told("COORDINATORS", coordinatorsKey))
	}
	if m.Restored != "" { // the other coordinators are lost
		args = append(args, "--restored="+m.Restored)
	}
	spec.Containers = append(spec.Containers, corev1.Container{
		Name: "coordinator", Image: c.Image, ImagePullPolicy: corev1.PullIfNotPresent, Command: []string{"holdfastd", "coordinator"},
		Args: args, Env: env,
		Ports: []corev1.ContainerPort{{Name: metricsName, ContainerPort: metricsPort, Protocol: corev1.ProtocolTCP}},
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
		VolumeMounts: []corev1.VolumeMount{
			{Name: "coordinator", MountPath: coordinatorDir}, {Name: "tmp", MountPath: "/tmp"},
			{Name: "certs", MountPath: coordinatorCerts, ReadOnly: true}, {Name: "admin", MountPath: adminCerts, ReadOnly: true},
		},
	})
	spec.Volumes = append(spec.Volumes, hostPath("coordinator", c.hostDir()+"/coordinator."+m.ID),
		c.certificateFiles("certs", pki.Identity{Role: pki.Coordinator, Name: m.ID}), c.certificateFiles("admin",
			pki.Identity{Role: pki.Admin}))
}
