// Package preflight checks a machine before it joins a Ceph cluster. It also contains the rules by which `holdfast up` refuses a machine.
// It changes nothing, starts no program except `ceph-mon --version`, and opens no connections. It only sends ICMP packets to the peers that
// the user names. Each topic has its own file, in which a pure function evaluates the data that was read.
package preflight

// Verdict is the severity of a finding.
type Verdict string

// The verdicts, the worst first.
const (
	Blocker Verdict = "blocker" // a cluster will not work
	Warning Verdict = "warning"
	Unknown Verdict = "unknown" // the data for the check could not be read
	OK      Verdict = "ok"
)

// Finding is the result of one check.
type Finding struct {
	Check   string  `json:"check"`
	Verdict Verdict `json:"verdict"`
	Found   string  `json:"found"`
	Do      string  `json:"do,omitempty"`
}
