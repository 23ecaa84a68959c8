// Package model checks the history of a random test of a whole cluster, and reads and writes the steps of such a test. The test in
// tests/machine/cluster records the history.
//
// The model accepts every result that some order of the overlapping events explains, so a violation is never a matter of timing. The
// package must not import Holdfast's own packages, whose faults it would share.
package model

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"
)

// Kind is the type of an Event.
type Kind string

// The kinds of events, each with the fields that it uses in addition to its times.
const (
	// Create is a new, empty volume: Object, Shared.
	Create Kind = "create"
	// Copy is a snapshot, clone, backup, restore or rollback: Object has the content that Source had at some time during the event.
	Copy Kind = "copy"
	// Mount is a command that has mounted or taken Object on Machine.
	Mount Kind = "mount"
	// Write is the start of a write: Machine, Object, Writer, Key, and a Value that no other write has.
	Write Kind = "write"
	// Acknowledge is the return of the fsync of the write with this Value. OK is false if the file was on the system disk.
	Acknowledge Kind = "acknowledge"
	// Writing is the time during which Writer has tried to write without a pause: Machine, Object.
	Writing Kind = "writing"
	// Read is the Content of Object, as Machine has read it.
	Read Kind = "read"
	// Status is a response of `holdfast status` on Machine. OK is true if it promises that writes work, except to the objects in Warned.
	Status Kind = "status"
	// Repeat is a command that was repeated after an interruption or a refusal. OK is true if it has succeeded in the end.
	Repeat Kind = "repeat"
	// Advice is a command that Holdfast has printed as the next step. OK is true if Holdfast has accepted it.
	Advice Kind = "advice"
	// Recovery is the wait for a healthy cluster once no fault is active. OK is true if the cluster became healthy.
	Recovery Kind = "recovery"
	// Cleanup is the search for leftovers after everything was deleted. OK is true if it found none.
	Cleanup Kind = "cleanup"
)

// Event is one entry of a history. All times are on one monotonic clock.
type Event struct {
	Kind  Kind          `json:"kind"`
	Start time.Duration `json:"start,omitempty"`
	End   time.Duration `json:"end,omitempty"`

	Machine string `json:"machine,omitempty"`
	// Object and Source name a volume, snapshot or backup. A volume gets a new name in the history when it is rolled back.
	Object string `json:"object,omitempty"`
	Source string `json:"source,omitempty"`
	Shared bool   `json:"shared,omitempty"` // several machines may write to the volume

	Writer  string            `json:"writer,omitempty"`
	Key     string            `json:"key,omitempty"` // a file, or a block of a file or device
	Value   string            `json:"value,omitempty"`
	Content map[string]string `json:"content,omitempty"` // the values by key, without the keys that are absent or zero

	Warned []string `json:"warned,omitempty"`
	// Waiting is like Warned, but excuses only the first FileWait of a pause.
	Waiting []string `json:"waiting,omitempty"`

	OK   bool   `json:"ok,omitempty"`
	Text string `json:"text,omitempty"` // the command and its output, for the reader of a violation
}

// History is the path of a file with one event in each line. Several processes may append to it.
type History string

// Append adds an event with a single write.
func (h History) Append(e Event) error {
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(string(h), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(append(line, '\n'))
	return errors.Join(err, file.Close())
}

// Events returns the events, except one that is just being appended.
func (h History) Events() (events []Event, err error) {
	data, err := os.ReadFile(string(h))
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(data[:bytes.LastIndexByte(data, '\n')+1]) {
		var e Event
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, fmt.Errorf("read event %d of %s: %w", len(events)+1, h, err)
		}
		events = append(events, e)
	}
	return events, nil
}
