package fsm

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Limits on the stored state. They are part of the state machine: with a different limit, the same log would produce a different state.
const (
	maxHistoryEvents  = 10_000 // events in the history
	maxCachedAnswers  = 4096   // cached results, one per request key
	maxFinishedPlans  = 1000   // finished plans
	maxUntrimmedPlans = 20     // finished plans that still have the arguments of their steps

	maxProposals = 1000 // plans that wait for approval
	maxBody      = 8 << 20

	// Limits for each node, since version 2, so that one agent cannot use up the limits above.
	maxNodeProposals  = 100
	maxNodeSubjects   = 1000
	maxNodeStateBytes = 16 << 20 // total size of a node's subject states
)

// Answer is the result of a command: a value in JSON, or the class and message of an error.
type Answer struct {
	Value   json.RawMessage `json:"value,omitempty"`
	Class   string          `json:"class,omitempty"`
	Message string          `json:"message,omitempty"`
}

// Answers caches the results of the most recent commands that had request keys.
type Answers struct {
	Of    map[string]Answer `json:"of"`
	Order []string          `json:"order"` // the oldest first
}

// classes lists the error classes that an Answer can have.
var classes = []error{
	fault.Invalid, fault.NotFound, fault.Exists, fault.Busy, fault.Precondition, fault.Denied, fault.Aborted, fault.Range, fault.Unsupported,
}

// Err returns the error of a refused command, or nil.
func (a Answer) Err() error {
	if a.Message == "" {
		return nil
	}
	for _, class := range classes {
		if class.Error() == a.Class {
			return fault.New(class, "%s", a.Message)
		}
	}
	return errors.New(a.Message)
}

// Read decodes the value into v.
func (a Answer) Read(v any) error {
	if err := a.Err(); err != nil {
		return err
	}
	if err := json.Unmarshal(a.Value, v); err != nil {
		return fmt.Errorf("decode the command's result: %w", err)
	}
	return nil
}

// Event is an entry of the history: an action and its author.
type Event struct {
	At   time.Time `json:"at"`
	Who  string    `json:"who"`
	What string    `json:"what"`
	On   string    `json:"on"` // the affected plan, node, subject or policy
}

// Apply applies one command. It never fails: a refusal is returned as an Answer.
func (s *State) Apply(c Command) Answer {
	if c.At.After(s.Clock) {
		s.Clock = c.At
	}
	c.At = s.Clock
	s.Version = max(s.Version, c.Version)
	if a, done := s.Answers.Of[c.Key]; done && c.Key != "" {
		return a
	}
	value, err := c.Body.apply(s, c)
	a := answerOf(value, err)
	s.cacheAnswer(c.Key, a)
	return a
}

func answerOf(value any, err error) Answer {
	if err != nil {
		a := Answer{Message: err.Error()}
		for _, class := range classes {
			if errors.Is(err, class) {
				a.Class = class.Error()
				break
			}
		}
		return a
	}
	data, err := json.Marshal(value)
	if err != nil {
		return Answer{Message: err.Error()}
	}
	return Answer{Value: data}
}

// cacheAnswer stores the result for a retry of the command.
func (s *State) cacheAnswer(key string, a Answer) {
	if key == "" {
		return
	}
	s.Answers.Of[key] = a
	s.Answers.Order = append(s.Answers.Order, key)
	if len(s.Answers.Order) > maxCachedAnswers {
		delete(s.Answers.Of, s.Answers.Order[0])
		s.Answers.Order = s.Answers.Order[1:]
	}
}

// recordEvent appends an event to the history.
func (s *State) recordEvent(c Command, on, format string, args ...any) {
	s.History = append(s.History, Event{At: c.At, Who: c.Who, What: fmt.Sprintf(format, args...), On: on})
	if len(s.History) > maxHistoryEvents {
		s.History = s.History[len(s.History)-maxHistoryEvents:]
	}
}

// Encode serializes the whole state, for a snapshot or a backup.
func (s *State) Encode() ([]byte, error) {
	data, err := json.Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("encode state: %w", err)
	}
	return data, nil
}

// DecodeState decodes a state that Encode serialized.
func DecodeState(data []byte) (*State, error) {
	s := &State{}
	if err := json.Unmarshal(data, s); err != nil {
		return nil, fault.New(fault.Invalid, "read state: %w", err)
	}
	if s.Version < 1 || s.Version > commandVersion {
		return nil, fault.New(fault.Unsupported, "the coordinators' stored state has version %d, but this program supports versions up to %d",
			s.Version, commandVersion)
	}
	if err := s.validate(); err != nil {
		return nil, err
	}
	return s, nil
}

// validate rejects a state that no sequence of commands can produce and on which Apply would panic.
func (s *State) validate() error {
	if s.Nodes == nil || s.Subjects == nil || s.Policies == nil || s.Plans == nil || s.Answers.Of == nil {
		return fault.New(fault.Invalid, "read the coordinators' stored state: a required field is null")
	}
	for id, e := range s.Plans {
		if e == nil || e.Plan.ID != id {
			return fault.New(fault.Invalid, "read the coordinators' stored state: the entry for plan %s is null or contains another plan", id)
		}
	}
	return nil
}
