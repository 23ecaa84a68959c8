package health

// Check is a failing health check.
type Check struct {
	Code     string `json:"code"`     // HF-..., or Ceph's own
	Severity Level  `json:"severity"` // HEALTH_WARN or HEALTH_ERR; "info" does not affect the health
	Message  string `json:"message"`
	Action   string `json:"action,omitempty"`
	Ceph     string `json:"ceph,omitempty"`    // the name of Ceph's health check
	Machine  string `json:"machine,omitempty"` // the other machine that has the problem
	// Subjects names the affected objects, such as "volume data". A name stays the same while the problem lasts, and a new one causes a
	// notification. Count replaces the names if only their number is known.
	Subjects []string `json:"subjects,omitempty"`
	Count    int      `json:"count,omitempty"`
	// SelfClearing is set if the check outlasts its cause, and normally clears without help. The next step is then that of another check.
	SelfClearing bool `json:"self_clearing,omitempty"`
}

// Summary is a Verdict as the status shows it, in four short sentences.
type Summary struct {
	Data   string `json:"data"`   // whether the data is safe
	Writes string `json:"writes"` // whether writes work
	Spare  string `json:"spare"`  // how many more failures the cluster can survive
	Next   string `json:"next"`   // the next step; empty if there is none
	// Findings holds the verdict in machine-readable form, with stable keys and arguments. It also reports when the pools could have more
	// copies.
	Findings []Finding `json:"findings"`
	Jobs     []Job     `json:"jobs,omitempty"`
}

// Summarize returns a verdict with its next step.
func Summarize(v Verdict, next string) Summary {
	return Summary{Data: v.Data.Text, Writes: v.Writes.Text, Spare: v.Spare.Text, Next: next, Findings: v.Findings()}
}
