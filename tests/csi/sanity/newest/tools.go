//go:build tools

// Package v56 pins csi-sanity for CSI specification 1.13. It is a separate module because that specification does not compile with the
// dependencies of Kubernetes 1.36.
package v56

import _ "github.com/kubernetes-csi/csi-test/v5/cmd/csi-sanity"
