package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Version is the API group and version of all objects in this package.
var Version = schema.GroupVersion{Group: "holdfast.io", Version: "v1alpha1"}

// AddToScheme registers the types with a scheme.
func AddToScheme(scheme *runtime.Scheme) error {
	scheme.AddKnownTypes(Version, &CephCluster{}, &CephClusterList{}, &CephFilesystem{}, &CephFilesystemList{}, &CephBlockPool{},
		&CephBlockPoolList{},
		&CephFilesystemSubVolumeGroup{}, &CephFilesystemSubVolumeGroupList{}, &CephClient{}, &CephClientList{},
		&CephObjectStore{}, &CephObjectStoreList{}, &CephObjectStoreUser{}, &CephObjectStoreUserList{},
		&VolumeProtection{}, &VolumeProtectionList{}, &VolumeRestore{}, &VolumeRestoreList{}, &Share{}, &ShareList{},
		&MirrorPeer{}, &MirrorPeerList{})
	metav1.AddToGroupVersion(scheme, Version)
	return nil
}
