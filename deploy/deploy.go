// Package deploy embeds the manifests that Holdfast's programs apply or print.
package deploy

import "embed"

//go:generate env GOFLAGS=-buildvcs=false go -C monitoring/boards run .

// CSI holds the manifests of the CSI services' Deployments and DaemonSets.
//
//go:embed csi/attach.yaml csi/node.yaml csi/rbd/controller.yaml csi/cephfs/controller.yaml
var CSI embed.FS

// PassphrasePolicy is the admission policy that refuses to delete a namespace with the passphrase of encrypted volumes.
//
//go:embed csi/passphrase.yaml
var PassphrasePolicy string

// Names in the manifests that the caller may replace.
const (
	Image     = "holdfast:dev"
	Namespace = "holdfast-system"
	Kubelet   = "/var/lib/kubelet"
)
