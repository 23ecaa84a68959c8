// Package handover defines the data that the host passes to the test suite in the guest.
package handover

const (
	Variable = "HOLDFAST_UML_CLUSTER" // environment variable: path of a Cluster in JSON
	Keep     = "HOLDFAST_UML_KEEP"    // environment variable: a directory that outlives the guest
	Ready    = "ready to be killed"   // printed by TestPrepareCrash
)

// Cluster contains the addresses and credentials with which the guest connects to Ceph.
type Cluster struct {
	FSID        string
	Monitors    []string
	Provisioner User
	Node        User
}

// User is a Ceph user with its key.
type User struct{ User, Key string }
