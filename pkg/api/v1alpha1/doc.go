// Package v1alpha1 defines the custom resources that describe Ceph on Kubernetes. A field with the same meaning as one of Rook's has the
// same name. The API server rejects invalid values, and names the field and the reason.
//
// +kubebuilder:object:generate=true
// +groupName=holdfast.io
package v1alpha1

//go:generate go tool -modfile=../controller-gen.mod controller-gen object paths=. crd output:crd:dir=../../../deploy/crd
//go:generate sh -c "cd ../../../deploy && { echo '# What Holdfast needs before all else. Made of csi/rights.yaml, csi/csidriver.yaml and crd/ by make generate.'; cat csi/rights.yaml; echo ---; cat csi/csidriver.yaml crd/*.yaml; } > common.yaml"
