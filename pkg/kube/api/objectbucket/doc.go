// Package objectbucket defines ObjectBucketClaim, with which a user requests a bucket from the provider that a StorageClass names. Several
// providers of object storage share this API group and its fields, so existing manifests need no change.
//
// +kubebuilder:object:generate=true
// +groupName=objectbucket.io
// +versionName=v1alpha1
package objectbucket

//go:generate go tool -modfile=../controller-gen.mod controller-gen object paths=. crd output:crd:dir=../../../../deploy/crd
