// Package admin administers a Ceph cluster for `holdfast up`, the operator and the coordinators. The Ensure functions create the users,
// settings, pools and file systems that a cluster needs, and may be repeated at any point. Observe returns a snapshot of the cluster's
// state.
//
// The package works on a connection and plain specs. It knows nothing about Kubernetes, processes or the data directory: the services
// decide where keys are stored, how daemons start, and when to retry.
package admin
