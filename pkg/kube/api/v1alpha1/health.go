package v1alpha1

// Verdict reports whether the data is safe, using the same wording as `holdfast status`.
type Verdict struct {
	// Data reports whether the data is safe.
	Data string `json:"data"`
	// Writes reports whether writes work.
	Writes string `json:"writes"`
	// Spare reports how many more failures the cluster can survive.
	Spare string `json:"spare"`
	// Next is the next step for the most severe problem. It is empty if there is nothing to do.
	//
	// +optional
	Next string `json:"next,omitempty"`
	// Findings are the same results with stable keys, for programs.
	//
	// +optional
	// +listType=atomic
	Findings []Finding `json:"findings,omitempty"`
	// Jobs are the unfinished plans that change disks or pools, with their progress.
	//
	// +optional
	// +listType=atomic
	Jobs []Job `json:"jobs,omitempty"`
}

// Job is an unfinished plan. Its fields are those of `holdfast status -o json`.
type Job struct {
	Plan  string `json:"plan"`
	What  string `json:"what"`
	Phase string `json:"phase"`
	// Stage is one of: adding copies, moving copies, changing PGs, balancing.
	//
	// +optional
	Stage string `json:"stage,omitempty"`
	Done  int64  `json:"done_bytes"`
	Total int64  `json:"total_bytes"`
	// +optional
	Rate int64 `json:"rate_bytes_per_second,omitempty"`
	// +optional
	Left int64 `json:"left_seconds,omitempty"`
	// Waits is the reason why the job makes no progress.
	//
	// +optional
	Waits string `json:"waits,omitempty"`
	// Text has all of that in one line.
	Text string `json:"text"`
}

// Finding is one part of the verdict.
type Finding struct {
	// Key never changes its meaning, such as data-safe, data-degraded, writes-work or writes-stalled.
	Key string `json:"key"`
	// Text may be reworded in later versions.
	Text string `json:"text"`
}

// StatusCheck is one problem of a cluster, or an informational notice.
type StatusCheck struct {
	// Code is a health code such as HF-OSD-DOWN. `holdfast explain CODE` describes it.
	Code string `json:"code"`
	// Severity is HEALTH_WARN, HEALTH_ERR or HEALTH_UNKNOWN, or info for a check that does not change the health.
	Severity string `json:"severity"`
	// Message describes the problem.
	Message string `json:"message"`
	// Action is the next step.
	//
	// +optional
	Action string `json:"action,omitempty"`
	// Ceph is the name of the underlying Ceph health check, if there is one.
	//
	// +optional
	Ceph string `json:"ceph,omitempty"`
}
