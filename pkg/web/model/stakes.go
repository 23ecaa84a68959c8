package model

import (
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
)

// Proof identifies the property of a disk that a user must type to approve a plan that adds or removes the disk.
type Proof string

// The proofs, in the order of preference. Each is used only if no other disk of the node has the same value.
const (
	BySerial Proof = "serial"
	ByBay    Proof = "bay"
	ByPath   Proof = "path"
	ByID     Proof = "id" // for a disk that is missing or has none of the others
)

// Stake describes a disk whose content a plan puts at risk.
type Stake struct {
	ID    plan.DiskID
	Use   plan.Use
	Disk  agentapi.Disk
	Proof Proof
	Value string // the text to type

	others []string // the same property of the node's other disks
}

// Stakes returns the disks that the user must identify to approve a plan.
func (o *Overview) Stakes(p agentapi.PlanReport) (list []Stake) {
	if p.Body == nil {
		return nil
	}
	node, _ := o.Node(p.Node)
	for _, d := range p.Body.Disks {
		if d.Use == plan.Take || d.Use == plan.Release {
			list = append(list, stakeOf(node, d))
		}
	}
	return list
}

func stakeOf(node agentapi.Node, planned plan.Disk) Stake {
	disk, found := node.Disk(string(planned.ID))
	if !found {
		disk = agentapi.Disk{Size: planned.Size, Missing: true}
	}
	s := Stake{ID: planned.ID, Use: planned.Use, Disk: disk}
	for _, candidate := range []struct {
		proof Proof
		value string
		of    func(agentapi.Disk) string
	}{
		{BySerial, disk.Serial, func(d agentapi.Disk) string { return d.Serial }},
		{ByBay, disk.Bay, func(d agentapi.Disk) string { return d.Bay }},
		{ByPath, disk.Path, func(d agentapi.Disk) string { return d.Path }},
		{ByID, string(planned.ID), func(d agentapi.Disk) string { return string(d.ID) }},
	} {
		s.Proof, s.Value, s.others = candidate.proof, candidate.value, nil
		for _, other := range node.Disks {
			if !found || other.ID != disk.ID || other.Device != disk.Device {
				s.others = append(s.others, candidate.of(other))
			}
		}
		if s.Value != "" && !slices.ContainsFunc(s.others, func(other string) bool { return strings.EqualFold(other, s.Value) }) {
			break
		}
	}
	return s
}

// minSuffix is the minimum length of a suffix of a serial number or ID that identifies a disk.
const minSuffix = 4

// Check validates the text that the user typed. It accepts the whole value, or a suffix of a serial number or ID that no other disk
// of the node has. Letter case does not matter.
func (s Stake) Check(typed string) error {
	typed = strings.ToLower(strings.TrimSpace(typed))
	endsWith := func(value string) bool { return strings.HasSuffix(strings.ToLower(value), typed) }
	switch {
	case typed == "":
		return fault.New(fault.Denied, "nothing was approved: fill in the confirmation field for each disk")
	case strings.EqualFold(typed, s.Value):
		return nil
	case s.Proof != BySerial && s.Proof != ByID || len(typed) < minSuffix || !endsWith(s.Value):
		return fault.New(fault.Denied, "nothing was approved: %q does not identify disk %s. Check that this is the disk that you mean",
			typed, s.ID)
	case slices.ContainsFunc(s.others, endsWith):
		return fault.New(fault.Denied, "nothing was approved: %q matches more than one disk. Type more characters", typed)
	}
	return nil
}
