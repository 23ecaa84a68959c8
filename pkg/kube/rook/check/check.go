// Package check decides whether Holdfast can take over a running Rook cluster in place.
//
// Survey reads Kubernetes and Ceph, and Check judges the result without further reads.
//
// Invariants: a check changes nothing, and receives the value of no Secret from kubectl. Whatever it cannot read or does not recognize is
// an obstacle. No remedy is to delete one of Rook's objects, because Rook would delete its data.
//
// It must not import Kubernetes' libraries, because the CLI links it.
package check

import (
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/kube/rook/convert"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// Report is the result of a check.
type Report struct {
	Namespace string     `json:"namespace"`
	FSID      string     `json:"fsid,omitempty"`
	Obstacles []Obstacle `json:"obstacles"`
	// Restarts are in the order of the take-over.
	Restarts []Restart `json:"restarts"`
	// Differences are the features that are lost or that work differently. Later lists the changes after the last step.
	Differences []string `json:"differences"`
	Later       []string `json:"later"`
	// Objects are Holdfast's resources for the cluster. There are none while there is an obstacle.
	Objects []any `json:"objects,omitempty"`
	// Token confirms the start. It identifies the plan, and is "" while there is an obstacle.
	Token string     `json:"token,omitempty"`
	Plan  state.Plan `json:"-"`
}

// Obstacle is a reason why the cluster cannot be taken over now.
type Obstacle struct {
	Kind    Kind   `json:"kind"`
	Subject string `json:"subject"`
	Problem string `json:"problem"`
	Remedy  string `json:"remedy"`
}

// Kind groups the obstacles by what removes them.
type Kind string

// The kinds of obstacles.
const (
	Unknown      Kind = "unknown"      // something could not be read
	Unhealthy    Kind = "unhealthy"    // the cluster needs a repair, or time
	Preparation  Kind = "preparation"  // the user must install, upgrade or edit something
	Unrecognized Kind = "unrecognized" // Rook does not normally leave this state
	Unsupported  Kind = "unsupported"  // Holdfast cannot take this over
)

// Restart is the replacement of one of Rook's daemons.
type Restart struct {
	Daemon string `json:"daemon"`
	Node   string `json:"node,omitempty"` // "" if Kubernetes chooses it
	Effect string `json:"effect"`
}

// The remedies that several obstacles share.
const (
	copyInstead = "keep Rook, or copy the data to a new cluster (docs/guides/moving-from-rook.md)"
	letRookWork = "let Rook's operator repair it: its log shows why it has not"
	waitOrFix   = "wait, or repair it as `ceph health detail` advises"
)

// check collects the report about one Cluster.
type check struct {
	*Cluster
	Report
}

func (c *check) refuse(kind Kind, subject, remedy, format string, args ...any) {
	if o := (Obstacle{kind, subject, fmt.Sprintf(format, args...), remedy}); !slices.Contains(c.Obstacles, o) {
		c.Obstacles = append(c.Obstacles, o)
	}
}

// Check returns all obstacles at once, and the changes of a take-over.
func Check(cluster *Cluster, converter *convert.Converter) Report {
	c := &check{cluster, Report{
		Namespace: cluster.namespace, Obstacles: slices.Concat([]Obstacle{}, cluster.unread), Restarts: []Restart{}, Differences: []string{},
		Later: []string{}, Plan: state.Plan{Version: state.Version, CrushHosts: map[string]string{}},
	}}
	c.checkHoldfast()
	c.checkRookOperator()
	c.checkResources()
	c.checkDeployments()
	c.Plan.Objects = c.convert(converter)
	c.checkBucketClaims()
	c.keepGatewayServices()
	if cluster.ceph != nil {
		c.FSID = cluster.ceph.osdMap.FSID
		c.checkVersions()
		c.checkHealth()
		c.checkMonitors()
		c.checkManagers()
		c.checkOSDs()
		c.checkMetadataServers()
		c.checkGateways()
		c.listLostFeatures()
		c.listLaterChanges()
	}
	if len(c.Obstacles) == 0 {
		c.completePlan()
	}
	return c.Report
}
