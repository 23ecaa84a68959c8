package fsm

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Limits of a roster.
const (
	maxRosterBytes = 1 << 20
	maxRevokedKeys = 10_000
	maxWhatBytes   = 1024
	keyHashDigits  = 64
)

// Roster is the supervisors' description of a cluster of several machines. A stored Roster is replaced, never modified.
type Roster struct {
	Revision uint64          `json:"revision"`
	Data     json.RawMessage `json:"data"` // not interpreted by the coordinators
	Revoked  []string        `json:"revoked,omitempty"`
}

// SetRoster replaces the roster by compare-and-swap (since version 5). If the same roster is already stored, the command succeeds and
// changes nothing.
type SetRoster struct {
	// Expect must equal the stored revision, which is 0 before the first roster.
	Expect uint64 `json:"expect"`
	// Revision must be greater than Expect.
	Revision uint64          `json:"revision"`
	Roster   json.RawMessage `json:"roster"`
	// Revoked replaces the list of revoked public keys. Each element is a SHA-256 in lower-case hexadecimal.
	Revoked []string `json:"revoked,omitempty"`
	// Gone lists nodes to delete from State.Nodes. Unknown nodes are ignored.
	Gone []storage.NodeID `json:"gone,omitempty"`
	// What describes the change in the history. If it is empty, the history gets no entry.
	What string `json:"what,omitempty"`
}

func (*SetRoster) kind() Kind { return "set-roster" }

// Check returns the error with which the state would refuse the command, or nil.
func (b *SetRoster) Check(s *State) error {
	switch {
	case len(b.Roster) > maxRosterBytes:
		return fault.New(fault.Range, "the roster has %d bytes, but the limit is %d", len(b.Roster), maxRosterBytes)
	case len(b.Revoked) > maxRevokedKeys:
		return fault.New(fault.Range, "the roster revokes %d keys, but the limit is %d", len(b.Revoked), maxRevokedKeys)
	case len(b.What) > maxWhatBytes:
		return fault.New(fault.Range, "the description of the roster's change has %d bytes, but the limit is %d", len(b.What), maxWhatBytes)
	case !json.Valid(b.Roster):
		return fault.New(fault.Invalid, "the roster is not valid JSON")
	}
	for _, key := range b.Revoked {
		if len(key) != keyHashDigits || strings.Trim(key, "0123456789abcdef") != "" {
			return fault.New(fault.Invalid, "revoked key %.80q is not a SHA-256 in lower-case hexadecimal", key)
		}
	}
	switch stored := s.rosterRevision(); {
	case b.Expect != stored && (b.Revision <= b.Expect || !b.isStored(s)):
		return fault.New(fault.Aborted, "the roster has revision %d, not %d: read it again and repeat the change", stored, b.Expect)
	case b.Revision <= b.Expect:
		return fault.New(fault.Invalid, "the roster's new revision %d must be greater than %d", b.Revision, b.Expect)
	}
	return nil
}

func (b *SetRoster) isStored(s *State) bool {
	r := s.Roster
	return r != nil && r.Revision == b.Revision && bytes.Equal(r.Data, b.Roster) && slices.Equal(r.Revoked, b.Revoked)
}

func (b *SetRoster) apply(s *State, c Command) (any, error) {
	// Normalize as a snapshot does, so that members compare the same bytes whether or not they have loaded a snapshot.
	data, err := json.Marshal(b.Roster)
	if err != nil {
		return nil, fault.New(fault.Invalid, "the roster is not valid JSON")
	}
	next := *b
	next.Roster = data
	if err := next.Check(s); err != nil {
		return nil, err
	}
	if next.isStored(s) {
		return b.Revision, nil
	}
	s.Roster = &Roster{Revision: b.Revision, Data: data, Revoked: slices.Clone(b.Revoked)}
	for _, node := range b.Gone {
		delete(s.Nodes, node)
	}
	if b.What != "" {
		s.recordEvent(c, "roster", "%s", b.What)
	}
	return b.Revision, nil
}

func (s *State) rosterRevision() uint64 {
	if s.Roster == nil {
		return 0
	}
	return s.Roster.Revision
}

// IsRevoked reports whether the roster revokes the public key with this hash.
func (s *State) IsRevoked(key string) bool { return s.Roster.Revokes(key) }

// Revokes reports whether the public key with this hash is revoked. A nil Roster revokes none.
func (r *Roster) Revokes(key string) bool { return r != nil && slices.Contains(r.Revoked, key) }

// KeepCurrent gives a state from a backup what must never go back: the current state's version and its roster, unless the backup's are
// newer. An older roster would admit removed machines and revoked keys again.
func (s *State) KeepCurrent(current *State) {
	s.Version = max(s.Version, current.Version)
	if current.Roster != nil && current.Roster.Revision >= s.rosterRevision() {
		s.Roster = current.Roster
	}
}
