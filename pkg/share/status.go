package share

// State describes whether clients can use a share.
type State string

// The states.
const (
	Available   State = "available"
	Recovering  State = "recovering" // NFS's grace period: earlier clients continue, and others wait
	Starting    State = "starting"
	Unavailable State = "unavailable"
	Unknown     State = "unknown"
)

// Status describes one protocol of a share.
type Status struct {
	State  State  `json:"state"`
	Reason string `json:"reason,omitempty"`
	// Clients are "USER@ADDRESS" for SMB. For NFS they are the connected machines that may use the share, because a client has one
	// connection for all exports. They are nil if unknown.
	Clients []string `json:"clients"`
	// Limits describes what clients cannot do, with the alternatives. Warnings describes what the administrator should change.
	Limits   []string `json:"limits,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// IsPrepared is true if the server lets the SMB writers change the files that they can read. With OpensPrivateFiles, that is every file.
	IsPrepared        bool `json:"is_prepared,omitempty"`
	OpensPrivateFiles bool `json:"opens_private_files,omitempty"`
	// IsUnprepared is true if the SMB writers may be unable to change some files, and Share.Prepare is undecided.
	IsUnprepared bool `json:"is_unprepared,omitempty"`
}

// Responds reports whether the share's server responds.
func (s Status) Responds() bool { return s.State == Available || s.State == Recovering }
