// Package csi has no code. Its subfolders hold the CSI driver for RBD and CephFS: the controller and node services, the records of volumes,
// the attachers, encryption keys, and the client that drives these services on a machine. DESIGN.md explains the decisions.
package csi
