// Package cephcsi rewrites the PersistentVolumes of ceph-csi for Holdfast's drivers. It must not import Kubernetes' libraries, because the
// CLI links it.
package cephcsi

import (
	"regexp"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// PersistentVolume holds the fields of a Kubernetes PersistentVolume (core/v1) that are kept when its driver changes.
type PersistentVolume struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name        string            `json:"name"`
		Labels      map[string]string `json:"labels,omitempty"`
		Annotations map[string]string `json:"annotations,omitempty"`
	} `json:"metadata"`
	Spec struct {
		Capacity         map[string]string `json:"capacity"`
		AccessModes      []string          `json:"accessModes"`
		ClaimRef         *ClaimRef         `json:"claimRef,omitempty"`
		ReclaimPolicy    string            `json:"persistentVolumeReclaimPolicy"`
		StorageClassName string            `json:"storageClassName,omitempty"`
		MountOptions     []string          `json:"mountOptions,omitempty"`
		VolumeMode       string            `json:"volumeMode,omitempty"`
		CSI              *Source           `json:"csi,omitempty"`
	} `json:"spec"`
}

// ClaimRef binds the volume to its claim. It must hold the existing claim's UID for that claim to accept a volume that is recreated under
// the same name.
type ClaimRef struct {
	APIVersion string `json:"apiVersion,omitempty"`
	Kind       string `json:"kind,omitempty"`
	Namespace  string `json:"namespace"`
	Name       string `json:"name"`
	UID        string `json:"uid,omitempty"`
}

// Source is the CSI part of a volume.
type Source struct {
	Driver           string            `json:"driver"`
	VolumeHandle     string            `json:"volumeHandle"`
	ReadOnly         bool              `json:"readOnly,omitempty"`
	FSType           string            `json:"fsType,omitempty"`
	VolumeAttributes map[string]string `json:"volumeAttributes,omitempty"`
	Publish          *SecretRef        `json:"controllerPublishSecretRef,omitempty"`
	Stage            *SecretRef        `json:"nodeStageSecretRef,omitempty"`
	Expand           *SecretRef        `json:"controllerExpandSecretRef,omitempty"`
	Grow             *SecretRef        `json:"nodeExpandSecretRef,omitempty"`
}

// SecretRef names a Secret.
type SecretRef struct {
	Name      string `json:"name"`
	Namespace string `json:"namespace"`
}

// DriverFor returns Holdfast's equivalent of a ceph-csi driver. Rook prefixes ceph-csi's driver names with its namespace.
func DriverFor(name string) (storage.Driver, bool) {
	switch {
	case strings.HasSuffix("."+name, ".rbd.csi.ceph.com"):
		return storage.RBD, true
	case strings.HasSuffix("."+name, ".cephfs.csi.ceph.com"):
		return storage.CephFS, true
	}
	return "", false
}

// Driver is DriverFor the volume's driver.
func (pv *PersistentVolume) Driver() (storage.Driver, bool) {
	if pv.Spec.CSI == nil {
		return "", false
	}
	return DriverFor(pv.Spec.CSI.Driver)
}

// Service returns the name of the Deployment of a driver's controller, which is also the prefix of its Secrets.
func Service(driver storage.Driver) string {
	kind, _, _ := strings.Cut(string(driver), ".")
	return "holdfast-csi-" + kind
}

// WhyNotAdoptable returns why a ceph-csi volume cannot be adopted, or "" if no reason is known.
func (pv *PersistentVolume) WhyNotAdoptable() string {
	source := pv.Spec.CSI
	_, err := volumeid.ParseForeign(source.VolumeHandle)
	switch {
	case source.VolumeAttributes["staticVolume"] == "true" || err != nil:
		return "its handle " + source.VolumeHandle + " was not issued by ceph-csi: manually created volumes are not in ceph-csi's journal"
	case source.VolumeAttributes["encrypted"] == "true":
		return "the volume is encrypted by ceph-csi, whose headers and keys Holdfast cannot read: keep using ceph-csi for it, or copy its " +
			"files to a new volume"
	case source.VolumeAttributes["backingSnapshot"] == "true":
		return "the volume is backed by a snapshot whose references only ceph-csi can track: keep using ceph-csi for it, or restore the snapshot"
	}
	return ""
}

var driversAnnotation = regexp.MustCompile(`(^|\.)(kubernetes\.io|k8s\.io|ceph\.com|ceph\.io)/`)

// AdoptedCopy returns the volume rewritten for one of Holdfast's drivers, without the old driver's annotations and topology.
func (pv *PersistentVolume) AdoptedCopy(driver storage.Driver, namespace string) *PersistentVolume {
	created := *pv
	created.APIVersion, created.Kind = "v1", "PersistentVolume"
	secret := func(who string) *SecretRef {
		return &SecretRef{Name: Service(driver) + "-" + who, Namespace: namespace}
	}
	created.Metadata.Annotations = map[string]string{
		"pv.kubernetes.io/provisioned-by":                            string(driver),
		"volume.kubernetes.io/provisioner-deletion-secret-name":      secret("provisioner").Name,
		"volume.kubernetes.io/provisioner-deletion-secret-namespace": namespace,
	}
	for key, value := range pv.Metadata.Annotations {
		if !driversAnnotation.MatchString(key) {
			created.Metadata.Annotations[key] = value
		}
	}
	created.Spec.ReclaimPolicy = "Retain"
	source := *pv.Spec.CSI
	source.Driver = string(driver)
	node := "node"
	if source.VolumeAttributes["encrypted"] == "true" {
		node = manifests.EncryptedNode
	}
	source.Publish, source.Expand, source.Stage, source.Grow = secret("provisioner"), secret("provisioner"), secret(node), secret(node)
	created.Spec.CSI = &source
	return &created
}
