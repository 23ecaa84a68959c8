//go:build tools

// Package tools pins csi-sanity for CSI specification 1.13. It is a separate module because that specification does not compile with the
// dependencies of Kubernetes 1.36.
package tools

import _ "github.com/kubernetes-csi/csi-test/v5/cmd/csi-sanity"
