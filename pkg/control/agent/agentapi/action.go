package agentapi

import (
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// The paths for the web page. Both take a POST request.
const (
	PathNode = "/v1/node"    // returns a Node
	PathAct  = "/v1/actions" // takes an Action, returns an ActionResult
)

// The verbs of an Action, with the fields that they use. Locate makes a disk's light flash; the others only propose a plan.
const (
	Locate      = "locate"        // Disks
	PlanStack   = "plan-stack"    // Name, Disks, Tolerance
	PlanAdd     = "plan-add"      // Name, Disks
	PlanReplace = "plan-replace"  // Name, Old, Disks
	PlanOSD     = "plan-osd"      // Disks
	PlanNewDisk = "plan-new-disk" // OSD, Disks
	PlanFormat  = "plan-format"   // Disks
)

// Action is the part of an action on the web page that concerns one node.
type Action struct {
	Verb      string           `json:"verb"`
	Disks     []storage.DiskID `json:"disks,omitempty"`
	Name      string           `json:"name,omitempty"` // of a stack
	Old       string           `json:"old,omitempty"`  // the disk to replace
	Tolerance int              `json:"tolerance,omitempty"`
	OSD       int              `json:"osd,omitempty"`
}

// ActionResult is the outcome of a successful Action.
type ActionResult struct {
	Plan plan.ID `json:"plan,omitempty"`
	// Located names the method by which the disk's location is shown (see package enclosure).
	Located string `json:"located,omitempty"`
}
