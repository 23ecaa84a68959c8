package health

import (
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Job is an unfinished plan that changes disks, machines or pools.
type Job struct {
	Plan  string     `json:"plan"`
	What  string     `json:"what"`
	Phase plan.Phase `json:"phase"`
	Stage plan.Stage `json:"stage,omitempty"`

	Done  storage.Bytes `json:"done_bytes"`
	Total storage.Bytes `json:"total_bytes"`
	// Rate and Left are 0 if they are unknown.
	Rate storage.Bytes `json:"rate_bytes_per_second,omitempty"`
	Left int64         `json:"left_seconds,omitempty"`

	Waits   string `json:"waits,omitempty"`   // why it makes no progress
	Command string `json:"command,omitempty"` // the command that lets it continue
	Text    string `json:"text"`              // the result of String
}

// Runs reports whether the job makes progress.
func (j Job) Runs() bool { return j.Phase == plan.Running && j.Waits == "" }

// String describes the job in one line.
func (j Job) String() string {
	parts := []string{string(j.Phase)}
	if j.Runs() && j.Stage != "" {
		parts[0] = string(j.Stage)
	}
	if j.Total > 0 {
		parts = append(parts, fmt.Sprintf("%s of %s", j.Done, j.Total))
	}
	if j.Rate > 0 {
		parts = append(parts, j.Rate.String()+"/s")
	}
	if j.Left > 0 {
		parts = append(parts, "about "+plan.Duration(j.Left)+" left")
	}
	text := fmt.Sprintf("%s (plan %s): %s", j.What, j.Plan, strings.Join(parts, ", "))
	if j.Waits != "" {
		text += "; " + j.Waits
	}
	return text
}
