package fsm

import (
	"bytes"
	"maps"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
)

func (b *ReportNode) apply(s *State, c Command) (any, error) {
	if b.Node == "" || b.Boot == "" || string(b.Node) == Coordinator {
		return nil, fault.New(fault.Invalid, "the node report has an invalid node name %q or boot ID %q", b.Node, b.Boot)
	}
	if len(b.Inventory) > maxBody {
		return nil, fault.New(fault.Range, "the inventory of node %s has %d bytes, but the limit is %d", b.Node, len(b.Inventory), maxBody)
	}
	n, known := s.Nodes[b.Node]
	if known && n.Boot == b.Boot && b.Generation < n.Generation {
		return nil, fault.New(fault.Aborted, "node %s already sent inventory generation %d, which is newer than %d",
			b.Node, n.Generation, b.Generation)
	}
	if !known {
		s.recordEvent(c, string(b.Node), "the node's agent reported first")
	}
	n.Boot, n.Generation, n.Inventory, n.Reported = b.Boot, b.Generation, b.Inventory, c.At
	s.Nodes[b.Node] = n
	return struct{}{}, nil
}

func (b *Maintain) apply(s *State, c Command) (any, error) {
	n, ok := s.Nodes[b.Node]
	if !ok {
		return nil, fault.New(fault.NotFound, "there is no node %s", b.Node)
	}
	if n.Maintenance != b.Why {
		n.Maintenance = b.Why
		s.Nodes[b.Node] = n
		if b.Why == "" {
			s.recordEvent(c, string(b.Node), "maintenance ended")
		} else {
			s.recordEvent(c, string(b.Node), "maintenance: %s", b.Why)
		}
	}
	return struct{}{}, nil
}

func (b *SetSubject) apply(s *State, c Command) (any, error) {
	if b.Subject == "" {
		return nil, fault.New(fault.Invalid, "the state report does not name its subject")
	}
	if len(b.State) > maxBody {
		return nil, fault.New(fault.Range, "the state of %s has %d bytes, but the limit is %d", b.Subject, len(b.State), maxBody)
	}
	hash, err := plan.Hash(b.State)
	if err != nil {
		return nil, fault.As(fault.Invalid, err)
	}
	if known, ok := s.Subjects[b.Subject]; ok && known.Hash == hash {
		return known, nil
	}
	for _, e := range s.Plans { // at most one plan can block the subject
		if e.Subject() == b.Subject && e.Held() && executor.Touched(e.Records) {
			return nil, fault.New(fault.Busy, "plan %s is changing %s: its state cannot be updated until the plan finishes", e.Plan.ID, b.Subject)
		}
	}
	if c.Version >= 2 {
		if err := s.freeSubjectSpace(b); err != nil {
			return nil, err
		}
	}
	s.Subjects[b.Subject] = Subject{State: bytes.Clone(b.State), Hash: hash}
	s.recordEvent(c, b.Subject, "found in a new state")
	return s.Subjects[b.Subject], nil
}

// freeSubjectSpace frees space for a new subject of a node ("... on NODE") if the node has reached its limit. It drops the node's subjects
// that no unfinished plan refers to. The node can report their states again later.
func (s *State) freeSubjectSpace(b *SetSubject) error {
	at := strings.LastIndex(b.Subject, " on ")
	if at < 0 {
		return nil
	}
	node := b.Subject[at:]
	others := func(name string) bool { return name != b.Subject && strings.HasSuffix(name, node) }
	full := func(counts func(name string) bool) bool {
		number, size := 1, len(b.State)
		for name, known := range s.Subjects {
			if others(name) && counts(name) {
				number, size = number+1, size+len(known.State)
			}
		}
		return number > maxNodeSubjects || size > maxNodeStateBytes
	}
	if !full(others) {
		return nil
	}
	live := map[string]bool{}
	for _, e := range s.Plans {
		live[e.Subject()] = live[e.Subject()] || !e.Over()
	}
	if full(func(name string) bool { return live[name] }) {
		return fault.New(fault.Precondition, "too much state is stored for the plans%s: cancel unneeded plans", node)
	}
	maps.DeleteFunc(s.Subjects, func(name string, _ Subject) bool { return others(name) && !live[name] })
	return nil
}

func (b *SetPolicy) apply(s *State, c Command) (any, error) {
	switch {
	case b.Name == "":
		return nil, fault.New(fault.Invalid, "a policy without a name")
	case c.Version >= 4 && b.Name != ClusterPolicy && b.Policy != nil && len(b.Policy.Approves) > 0:
		return nil, fault.New(fault.Invalid, "policy %s must not approve plans: say that in the policy %s", b.Name, ClusterPolicy)
	case b.Policy == nil:
		delete(s.Policies, b.Name)
		s.recordEvent(c, b.Name, "policy removed")
	default:
		s.Policies[b.Name] = *b.Policy
		s.recordEvent(c, b.Name, "policy written")
	}
	return struct{}{}, nil
}

func (b *SetThrottle) apply(s *State, c Command) (any, error) {
	t := b.Throttle
	if t.Backfills < 0 || t.Bytes < 0 || t.Latency < 0 {
		return nil, fault.New(fault.Range, "throttle limits cannot be negative; 0 means no limit")
	}
	s.Throttle = t
	s.recordEvent(c, "throttle", "%s", t)
	return t, nil
}
