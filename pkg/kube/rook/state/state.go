// Package state is the format of the ConfigMap through which `kubectl holdfast takeover` and the operator take over a Rook cluster.
//
// Invariant: the command writes the plan once, and clears the status with each new request. The operator writes a status only if the
// ConfigMap has not changed since it read the request. So a status always belongs to the current request.
//
// It must not import Kubernetes' libraries, because the CLI links it.
package state

import (
	"encoding/json"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

const (
	// ClusterName is the name of a CephCluster that takes over. Its Services and Deployments then have the names of Rook's.
	ClusterName = "rook-ceph"
	// Name is the name of the ConfigMap. It is also the prefix of those that have copies of Rook's objects.
	Name = ClusterName + "-takeover"
	// Label marks all of these ConfigMaps.
	Label = "holdfast.io/takeover"
	// AnnotationTakenOver marks the resources that describe Rook's pools, groups and S3 users.
	AnnotationTakenOver = "holdfast.io/taken-over"
	// Version is the version of the format.
	Version = 1
)

// The keys of the ConfigMap.
const (
	KeyPlan    = "plan"
	KeyRequest = "request"
	KeyStatus  = "status"
	// KeySaved belongs to the operator, which writes it before its first change in Ceph.
	KeySaved = "saved"
)

// State is the content of the ConfigMap.
type State struct {
	Plan    Plan
	Request Request
	Status  Status
}

// Request is the last command of the user.
type Request string

// The requests. Finish is final.
const (
	Start  Request = "start"
	Back   Request = "back"
	Finish Request = "finish"
)

// Status is the operator's progress.
type Status struct {
	// Reached is set when the operator has carried out the request.
	Reached bool   `json:"reached,omitempty"`
	Message string `json:"message,omitempty"`
	// Swapped counts the daemons that Holdfast runs.
	Swapped int `json:"swapped"`
	// CanFinish is set if Holdfast runs all daemons, and all of them have worked at some time.
	CanFinish bool `json:"can_finish,omitempty"`
}

// Plan describes Rook's cluster at the time of the check.
type Plan struct {
	Version  int      `json:"version"`
	FSID     string   `json:"fsid"`
	Operator Operator `json:"operator"`
	// Daemons are in the order of their kinds.
	Daemons []Daemon `json:"daemons"`
	// CrushHosts has the host bucket of each node with OSDs.
	CrushHosts  map[string]string `json:"crush_hosts"`
	LastMonitor string            `json:"last_monitor"`
	// Pools lists the pools that Holdfast manages after the take-over.
	Pools []string `json:"pools"`
	// Objects are Holdfast's resources and classes.
	Objects []map[string]any `json:"objects"`
}

// Operator is the Deployment of Rook's operator.
type Operator struct {
	Namespace      string `json:"namespace"`
	Name           string `json:"name"`
	ServiceAccount string `json:"service_account"`
}

// Daemon is one of Rook's daemons. All gateways of an object store count as one, whose ID is the store's name.
type Daemon struct {
	Kind       string `json:"kind"`
	ID         string `json:"id"`
	Deployment string `json:"deployment"`
	// Node is set for monitors and OSDs.
	Node        string `json:"node,omitempty"`
	HostNetwork bool   `json:"host_network,omitempty"`
	// Address and Dir are set for monitors. The store is the subdirectory data.
	Address string `json:"address,omitempty"`
	Dir     string `json:"dir,omitempty"`
	// EncryptedUUID is the UUID of an encrypted OSD.
	EncryptedUUID string `json:"encrypted_uuid,omitempty"`
	// Filesystem is set for metadata servers.
	Filesystem string `json:"filesystem,omitempty"`
}

// Name returns Ceph's name of the daemon.
func (d Daemon) Name() string { return d.Kind + "." + d.ID }

// IsFinished reports whether the operator manages the cluster like any other.
func (s State) IsFinished() bool { return s.Request == Finish && s.Status.Reached }

// Parse reads the data of the ConfigMap.
func Parse(data map[string]string) (s State, err error) {
	s.Request = Request(data[KeyRequest])
	if err = json.Unmarshal([]byte(data[KeyPlan]), &s.Plan); err == nil && data[KeyStatus] != "" {
		err = json.Unmarshal([]byte(data[KeyStatus]), &s.Status)
	}
	switch {
	case err != nil:
		return s, fault.New(fault.Precondition, "the ConfigMap %s is damaged: %w", Name, err)
	case s.Plan.Version != Version:
		return s, fault.New(fault.Precondition, "the ConfigMap %s has the format %d: use the version of Holdfast that started the take-over",
			Name, s.Plan.Version)
	case s.Request != Start && s.Request != Back && s.Request != Finish:
		return s, fault.New(fault.Precondition, "the ConfigMap %s has the unknown request %q", Name, s.Request)
	}
	return s, nil
}
