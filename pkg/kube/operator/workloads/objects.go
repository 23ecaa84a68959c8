package workloads

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// ObjectsOf returns the builder for a cluster's Kubernetes objects.
func ObjectsOf(cluster *v1alpha1.CephCluster, fsid, operatorImage string, pullSecrets []corev1.LocalObjectReference) pods.Cluster {
	return pods.Cluster{
		Namespace: cluster.Namespace, Name: cluster.Name, FSID: fsid, HostDir: cluster.Spec.DataDirHostPath,
		Image: cmp.Or(cluster.Spec.CephVersion.Image, operatorImage), HostNetwork: cluster.Spec.Network.Provider == v1alpha1.HostNetwork,
		Owner: *metav1.NewControllerRef(cluster, v1alpha1.Version.WithKind("CephCluster")), Resources: cluster.Spec.Resources,
		Encrypt: cluster.Spec.Storage.Encrypted(), Settings: pods.SettingsOf(cluster.Spec), PullSecrets: pullSecrets,
		Ranges: cluster.Spec.Network.Ranges(), MonitorsShareNodes: cluster.Spec.Mon.AllowMultiplePerNode,
	}
}

// MetadataServersOf returns the builder for the metadata servers of a file system.
func MetadataServersOf(objects pods.Cluster, fs *v1alpha1.CephFilesystem) pods.Cluster {
	objects = objects.With(config.MDS, fs.Spec.MetadataServer.PodSettings, fs.Spec.MetadataServer.Resources)
	objects.Owner = *metav1.NewControllerRef(fs, v1alpha1.Version.WithKind("CephFilesystem"))
	return objects
}
