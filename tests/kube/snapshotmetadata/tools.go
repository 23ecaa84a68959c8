//go:build tools

// Package tools pins the sidecar that reports to backup tools which blocks of a snapshot to copy.
package tools

import _ "github.com/kubernetes-csi/external-snapshot-metadata/cmd/csi-snapshot-metadata"
