// Package plan describes changes to disks and pools as data. A pure function computes a Plan from a state, a user reads and approves it,
// and only then does the executor run it.
//
// Invariant: a plan is immutable. Its ID is a hash of its content, and its parent is a hash of the state that it was computed from, so
// neither can change unnoticed.
//
// It must not import the planners or the executor; both import it.
package plan

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// ID names a plan: the first 16 hexadecimal digits of the SHA-256 of its content.
type ID string

// DiskID identifies a disk wherever it is plugged in. It is the WWN or serial number, never a device name.
type DiskID string

// Use describes how a plan uses a disk.
type Use string

// The ways in which a plan can use a disk.
const (
	Take    Use = "take"    // a free disk joins the subject, and its contents are destroyed
	Keep    Use = "keep"    // the disk stays part of the subject
	Release Use = "release" // the disk leaves the subject and is free afterwards
)

// Disk is a disk that a plan refers to.
type Disk struct {
	ID   DiskID        `json:"id"`
	Size storage.Bytes `json:"size_bytes"`
	Use  Use           `json:"use"`
}

// Kind names the action of a step. The executor's registry maps it to an implementation.
type Kind string

// Step is one action. It is checked before it runs, and verified afterwards.
type Step struct {
	Kind Kind   `json:"kind"`
	What string `json:"what"` // a description for users
	// Executor names the component that runs the step: "node" for the machine that has the disks.
	Executor string   `json:"executor"`
	Disks    []DiskID `json:"disks,omitempty"`
	// Requires describes the step's preconditions for human readers. The executor does not use it, and gets the preconditions from Args
	// instead.
	Requires []string `json:"requires,omitempty"`
	// Before and After are the subject's capacity in bytes.
	Before storage.Bytes `json:"capacity_before_bytes"`
	After  storage.Bytes `json:"capacity_after_bytes"`
	// Sync is the amount of data that is copied, reshaped or initially synced, in bytes. Each pass counts with the array's component size.
	Sync   storage.Bytes `json:"sync_bytes"`
	Passes int           `json:"passes"`
	// Redundancy is how many disks may fail during the step.
	Redundancy int `json:"redundancy_during"`
	// WriteHole means that a power cut combined with a disk failure during the step can lose data.
	WriteHole bool  `json:"write_hole,omitempty"`
	Forecast  int64 `json:"forecast_seconds"`
	// Args holds the step's arguments, whose type depends on the kind.
	Args json.RawMessage `json:"args"`
}

// Version is the version of the encoding.
const Version = 1

// Plan is a sequence of steps.
type Plan struct {
	Version int    `json:"version"`
	ID      ID     `json:"id"`
	Parent  string `json:"parent"`  // the hash of the state that the plan was computed from
	Subject string `json:"subject"` // the object that the plan changes, such as "stack media"
	// Excludes lists other subjects whose plans must not run at the same time.
	Excludes []string `json:"excludes,omitempty"`
	What     string   `json:"what"`
	Disks    []Disk   `json:"disks"`
	Steps    []Step   `json:"steps"`
	// State is the subject's state afterwards, which the next plan is computed from.
	State      json.RawMessage `json:"state_after"`
	Before     storage.Bytes   `json:"capacity_before_bytes"`
	After      storage.Bytes   `json:"capacity_after_bytes"`
	Sync       storage.Bytes   `json:"sync_bytes"`
	Passes     int             `json:"passes"`
	Redundancy int             `json:"redundancy_during"`
	WriteHole  bool            `json:"write_hole,omitempty"`
	Forecast   int64           `json:"forecast_seconds"`
	Notes      []string        `json:"notes,omitempty"`
}

// Seal computes the plan's totals and its ID. The argument is the number of disk failures that the subject survives before the plan, or -1
// if the steps do not affect redundancy.
func (p Plan) Seal(redundancy int) (Plan, error) {
	p.Version, p.Redundancy, p.Sync, p.Passes, p.Forecast = Version, redundancy, 0, 0, 0
	p.Steps = slices.Clone(p.Steps)
	for _, s := range p.Steps {
		p.Sync, p.Passes, p.Forecast = p.Sync+s.Sync, p.Passes+s.Passes, p.Forecast+s.Forecast
		p.Redundancy, p.WriteHole = min(p.Redundancy, s.Redundancy), p.WriteHole || s.WriteHole
	}
	id, err := p.hash()
	p.ID = id
	return p, err
}

// hash computes the ID from the content.
func (p Plan) hash() (ID, error) {
	p.ID = ""
	sum, err := Hash(p)
	if err != nil {
		return "", err
	}
	return ID(sum[:16]), nil
}

// Hash returns the SHA-256 of a value's JSON in hexadecimal. Plan.Parent is computed this way.
func Hash(v any) (string, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return "", fmt.Errorf("compute the hash of a plan: %w", err)
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:]), nil
}

// Parse reads a plan, and rejects it if its content does not match its ID.
func Parse(data []byte) (Plan, error) {
	var p Plan
	if err := json.Unmarshal(data, &p); err != nil {
		return Plan{}, fault.New(fault.Invalid, "read plan: %w", err)
	}
	if err := p.Check(); err != nil {
		return Plan{}, err
	}
	return p, nil
}

// Check rejects a plan of another version, or one whose content does not match its ID.
func (p Plan) Check() error {
	if p.Version != Version {
		return fault.New(fault.Unsupported, "the plan has format version %d, but this program supports version %d", p.Version, Version)
	}
	want, err := p.hash()
	if err != nil {
		return fault.As(fault.Invalid, err)
	}
	if p.ID != want {
		return fault.New(fault.Invalid, "plan %q was modified after its creation: its content now hashes to the ID %q", p.ID, want)
	}
	return nil
}

// Of returns the sorted IDs of the disks that have the given use.
func (p Plan) Of(use Use) []DiskID {
	var list []DiskID
	for _, d := range p.Disks {
		if d.Use == use {
			list = append(list, d.ID)
		}
	}
	slices.Sort(list)
	return list
}

// Token returns the text that an approval must repeat: the serial numbers of all disks whose contents are at stake, sorted and joined by
// commas. Without such disks it is the plan's ID.
func (p Plan) Token() string {
	var list []string
	for _, id := range append(p.Of(Take), p.Of(Release)...) {
		list = append(list, string(id))
	}
	if len(list) == 0 {
		return string(p.ID)
	}
	slices.Sort(list)
	return strings.Join(list, ",")
}
