// Package k8s is a stub for the package with which Vault finds other servers in Kubernetes.
package k8s

// Provider is a stub that finds no servers.
type Provider struct{}
