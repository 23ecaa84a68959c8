// Package kube has no code. Its subfolders hold the platform Kubernetes: the custom resources, the operator and its Jobs, the access of
// `kubectl holdfast`, and the moves from Rook. A rule that machines also need belongs in pkg/control.
package kube
