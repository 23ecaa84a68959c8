// Package v1alpha1 defines the custom resources that describe Ceph on Kubernetes. A field with the same meaning as one of Rook's has the
// same name. The API server rejects invalid values, and names the field and the reason.
//
// +kubebuilder:object:generate=true
// +groupName=holdfast.io
package v1alpha1

//go:generate go tool -modfile=../controller-gen.mod controller-gen object paths=. crd output:crd:dir=../../../../deploy/crd
//go:generate go run ../../../../deploy/internal/generate ../../../../deploy
