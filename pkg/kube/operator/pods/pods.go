// Package pods builds the Kubernetes objects of a Ceph cluster: a Deployment for each daemon, and the other objects that the daemon needs
// to start. It is stateless, so the same cluster always yields the same objects.
package pods

import (
	"crypto/sha256"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// Labels and annotations of a cluster's objects.
const (
	LabelCluster = "holdfast.io/cluster"
	LabelDaemon  = "holdfast.io/daemon" // for example "mon.a"
	LabelKind    = "holdfast.io/kind"   // for example "mon"
	// AnnotationNode is set on a monitor's Service. It names the node that holds the monitor's store.
	AnnotationNode = "holdfast.io/node"
	// AnnotationFSID is set on a monitor's Service. It identifies the Ceph cluster whose clients expect a monitor at the Service's address.
	AnnotationFSID = "holdfast.io/fsid"
	// AnnotationID is set on pods. A file system's pods outlive their cluster, and this annotation restarts them when a new cluster is
	// created.
	AnnotationID = "holdfast.io/cluster-id"
	// AnnotationRebuilt is set on pods. It restarts them after the monitors were rebuilt from the OSDs.
	AnnotationRebuilt = "holdfast.io/rebuilt"
	// AnnotationHolds describes what would be lost if an object were deleted. The API server refuses to delete an object with this
	// annotation.
	AnnotationHolds = "holdfast.io/holds"
	// FinalizerHolds keeps irreplaceable objects, even if their namespace is deleted.
	FinalizerHolds = "holdfast.io/holds"
)

// Cluster has the common settings of one Ceph cluster's objects.
type Cluster struct {
	Namespace, Name string
	FSID            string
	Image           string
	HostDir         string // the directory on each node that holds the stores
	HostNetwork     bool   // daemons are on their nodes' networks
	Encrypt         bool   // encrypt the OSDs that agents create on selected disks
	Rebuilt         string // see daemon.Cluster
	Owner           metav1.OwnerReference
	Resources       map[string]corev1.ResourceRequirements // the daemons' resources, keyed by daemon kind
	Settings        map[string]Settings                    // see SettingsOf
	PullSecrets     []corev1.LocalObjectReference
	Ranges          v1alpha1.AddressRanges // only with HostNetwork
	// MonitorsShareNodes lets the scheduler put several monitors with claims on one node.
	MonitorsShareNodes bool
}

// hostDir returns the cluster's directory on a node. It includes the FSID, so a new cluster on the same nodes starts empty.
func (c Cluster) hostDir() string { return c.HostDir + "/" + c.FSID }

// Keys of the ConfigMap and of the Secrets.
const (
	clusterFile = "cluster.json"
	keyringFile = "keyring"
	// The coordinators' initial settings. They are not in the pod spec, which would otherwise change with every added or removed monitor.
	coordinatorsKey = "coordinators"
	endpointsKey    = "endpoints"
)

func (c Cluster) labels(r config.Ref) map[string]string {
	return map[string]string{
		"app.kubernetes.io/part-of": "holdfast", "app.kubernetes.io/name": r.Program(),
		LabelCluster: c.Name, LabelKind: string(r.Kind), LabelDaemon: r.Name(),
	}
}

// ObjectName returns the name of a daemon's objects, such as "ceph-mon-a".
func (c Cluster) ObjectName(r config.Ref) string {
	return c.Name + "-" + strings.ReplaceAll(r.Name(), ".", "-")
}

func (c Cluster) meta(name string, labels map[string]string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: c.Namespace, Name: name, Labels: labels, OwnerReferences: []metav1.OwnerReference{c.Owner}}
}

// NodeKey identifies a node in labels and in the names of objects. It is the node's name, unless that is too long for a label.
func NodeKey(node string) string {
	if len(node) <= content.LabelValueMaxLength {
		return node
	}
	suffix := fmt.Sprintf("-%x", sha256.Sum256([]byte(node)))[:11]
	return strings.TrimRight(node[:content.LabelValueMaxLength-len(suffix)], ".-") + suffix
}

// IdentityName returns the name of the Secret with a cluster's FSID and the keys of its monitors and administrator. It outlives the
// CephCluster, so a cluster that was deleted by mistake comes back with its data.
func IdentityName(cluster string) string { return cluster + "-identity" }

// MapName returns the name of the ConfigMap with the monitor list.
func MapName(cluster string) string { return cluster + "-monitors" }

// ParseMap parses the ConfigMap with the monitor list.
func ParseMap(m *corev1.ConfigMap) (daemon.Cluster, error) {
	return daemon.ParseCluster([]byte(m.Data[clusterFile]))
}

// Map returns the ConfigMap with the monitor list, which daemons read at startup. Like the identity it outlives the CephCluster, because
// the monitors' stores are bound to their nodes and addresses.
func (c Cluster) Map(described daemon.Cluster) (*corev1.ConfigMap, error) {
	return c.NextMap(&corev1.ConfigMap{}, described)
}

// NextMap is Map for the replacement of a stored list.
func (c Cluster) NextMap(stored *corev1.ConfigMap, described daemon.Cluster) (*corev1.ConfigMap, error) {
	text, err := document.Rewrite([]byte(stored.Data[clusterFile]), described)
	if err != nil {
		return nil, err
	}
	return &corev1.ConfigMap{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: c.Namespace, Name: MapName(c.Name), Labels: map[string]string{LabelCluster: c.Name}, Finalizers: []string{FinalizerHolds},
			Annotations: map[string]string{AnnotationHolds: "where the monitors of the Ceph cluster " + c.Name + " have their stores"},
		},
		Data: map[string]string{
			clusterFile: string(text), coordinatorsKey: firstCoordinators(described), endpointsKey: strings.Join(described.Endpoints(), ","),
		},
	}, nil
}

var serviceType = metav1.TypeMeta{APIVersion: "v1", Kind: "Service"}

// MonitorService returns the Service that gives a monitor an address that is stable across pods. It also routes to unready pods, because
// no monitor is ready before there is a quorum. A recreated Service gets its old address.
func (c Cluster) MonitorService(m daemon.Monitor) *corev1.Service {
	r := config.Ref{Kind: config.Mon, ID: m.ID}
	meta := c.meta(c.ObjectName(r), c.labels(r))
	meta.OwnerReferences = nil // the address is in the monitors' stores, and must not go to another Service
	meta.Annotations = map[string]string{AnnotationNode: m.Node, AnnotationFSID: c.FSID}
	return &corev1.Service{
		TypeMeta:   serviceType,
		ObjectMeta: meta,
		Spec: corev1.ServiceSpec{
			ClusterIP: m.Address, Selector: map[string]string{LabelCluster: c.Name, LabelDaemon: r.Name()}, PublishNotReadyAddresses: true,
			Ports: []corev1.ServicePort{
				{Name: "msgr2", Port: config.MonPortV2, Protocol: corev1.ProtocolTCP},
				{Name: "msgr1", Port: config.MonPortV1, Protocol: corev1.ProtocolTCP},
				{Name: "coordinator", Port: coordinatorPort, Protocol: corev1.ProtocolTCP},
				{Name: metricsName, Port: metricsPort, Protocol: corev1.ProtocolTCP},
			},
		},
	}
}

// Keyring returns the Secret that holds the key of one daemon.
func (c Cluster) Keyring(r config.Ref, keyring []byte) *corev1.Secret {
	return &corev1.Secret{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: c.meta(c.ObjectName(r), c.labels(r)),
		Data:       map[string][]byte{keyringFile: keyring},
	}
}
