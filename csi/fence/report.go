package fence

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// reportPrefix starts the names of reports, which are beside the notes. Earlier versions read a report as a note without a volume.
const reportPrefix = "report."

// Report is what one driver's node service tells the operator. It exists while the node has staged volumes.
type Report struct {
	Version int `json:"version"`
	// An operator sets IsAsked to learn whether the node service lives. The service then clears it, and changes Answer. The service only
	// reads its report otherwise, so that a healthy cluster writes nothing.
	IsAsked  bool      `json:"asked,omitempty"`
	Answer   string    `json:"answer,omitempty"`
	Problems []Problem `json:"problems,omitempty"`
}

// Problem is the condition of a mount that needs attention.
type Problem struct {
	Volume    string    `json:"volume"`
	Condition Condition `json:"condition"`
	Text      string    `json:"text"`
}

// Condition is the kind of a Problem.
type Condition string

// The conditions.
const (
	Dead       Condition = "dead"      // its helper process or its device is gone, or its file system has shut down
	Evicted    Condition = "evicted"   // Ceph refuses its client
	ReadOnly   Condition = "read-only" // after errors
	Waiting    Condition = "waiting"   // it does not respond, and may recover
	Full       Condition = "full"
	NearlyFull Condition = "nearly full"
)

// IsBroken reports whether the mount can never work again.
func (c Condition) IsBroken() bool { return c == Dead || c == Evicted || c == ReadOnly }

// Reports is like Notes for reports. They cannot be listed.
func Reports(c ceph.Cluster, namespace string) Store[Report] {
	return Store[Report]{c.Notes(Pool, scoped(NotesIn, namespace))}
}

// ReportName returns the name of a node service's report.
func ReportName(node storage.NodeID, driver storage.Driver) string {
	return reportPrefix + Prefix(node) + string(driver)
}

// NewReport returns a report that no operator has asked yet.
func NewReport(answer string, problems []Problem) Report {
	return Report{Version: formatVersion, Answer: answer, Problems: problems}
}

// Ask asks a node service for a new answer, and returns its last one, or "" if it has no report. Ask always writes the report, so its
// success proves that the service could have answered. The error is fault.Aborted if the report has just changed.
func Ask(ctx context.Context, reports Store[Report], name string) (answer string, _ error) {
	old, err := reports.Read(ctx, name)
	if err != nil || old == nil {
		return "", err
	}
	r := old.Value
	if r.IsAsked {
		return r.Answer, reports.objects.Swap(ctx, name, old.raw, old.raw)
	}
	r.IsAsked = true
	_, err = reports.Write(ctx, name, old, r)
	return r.Answer, err
}
