// Package notify sends mail or calls a webhook when a health code appears or clears, and when a plan needs approval or finishes. The same
// rules apply on a single machine and on Kubernetes.
//
// The decisions are pure: a tracker turns observations into messages, and an outbox schedules their delivery. Each target has its own
// tracker and outbox, so a new target learns of the current problems, and a failing target delays no other. The Notifier adds the clock,
// the storage and the senders.
//
// Invariant: a problem clears only on evidence from the source that reported it. No status, error or stored message contains a secret.
//
// The package must not import a Ceph or Kubernetes library, because the CLI links it.
package notify

import (
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/health"
)

// Event is the reason for a message.
type Event string

// The events. Receivers of JSON match these values.
const (
	Appeared  Event = "problem"
	Worsened  Event = "worse"
	Cleared   Event = "cleared"
	PlanWaits Event = "plan-waits"
	PlanEnded Event = "plan-ended"
	Summary   Event = "summary" // replaces the surplus messages if one observation causes too many
	Gap       Event = "gap"     // no message could be sent for a while
	Tested    Event = "test"
)

// Message is one notification. Its JSON form is stored, and is the body of a plain webhook.
type Message struct {
	// ID stays the same across all attempts to deliver the message.
	ID       string       `json:"id"`
	Event    Event        `json:"event"`
	Time     time.Time    `json:"time"`
	Cluster  string       `json:"cluster"`
	Source   string       `json:"source,omitempty"`
	Code     string       `json:"code,omitempty"`
	Severity health.Level `json:"severity,omitempty"`
	Plan     string       `json:"plan,omitempty"`
	Title    string       `json:"title"`
	Details  []string     `json:"details,omitempty"`
	Next     string       `json:"next"`
	// Dropped counts the earlier messages that a full outbox discarded.
	Dropped int `json:"dropped,omitempty"`
	// OnlyTo lists the recipients of a mail that still lack it, if the others have it.
	OnlyTo []string `json:"only_to,omitempty"`
}

// Limits in bytes. They keep a message below ntfy's 4 KiB, and all outboxes within a ConfigMap.
const (
	maxTitle   = 160
	maxDetail  = 400
	maxDetails = 800
	maxNext    = 600
)

// clipped returns the message with each text reduced to one line of limited length.
func (m Message) clipped() Message {
	m.Title, m.Next, m.Source = oneLine(m.Title, maxTitle), oneLine(m.Next, maxNext), oneLine(m.Source, maxTitle)
	m.Code, m.Cluster = oneLine(m.Code, maxTitle), oneLine(m.Cluster, maxTitle)
	all, size := m.Details, 0
	m.Details = nil
	for i, text := range all {
		text = oneLine(text, maxDetail)
		if size += len(text) + 1; size > maxDetails {
			m.Details = append(m.Details, fmt.Sprintf("and %d more", len(all)-i))
			break
		}
		m.Details = append(m.Details, text)
	}
	return m
}

// oneLine replaces line breaks, control characters and invalid UTF-8, and cuts the text after limit bytes.
func oneLine(text string, limit int) string {
	text = strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) {
			return ' '
		}
		return r
	}, text))
	if len(text) > limit {
		return strings.ToValidUTF8(text[:limit], "") + "..."
	}
	return text
}

func (m Message) subject() string { return "[" + m.Cluster + "] " + m.Title }

// headerSubject returns the subject for a mail or HTTP header. Receivers decode "=?...?=" there (RFC 2047), so that sequence is broken up.
func (m Message) headerSubject() string { return strings.ReplaceAll(m.subject(), "=?", "= ?") }

func (m Message) body() string {
	var b strings.Builder
	for _, line := range m.Details {
		b.WriteString(line + "\n")
	}
	fmt.Fprintf(&b, "\nNext step: %s\n\nHoldfast on %s, %s\n", m.Next, m.Cluster, formatTime(m.Time))
	if m.Dropped > 0 {
		fmt.Fprintf(&b, "Discarded because the queue overflowed while delivery was failing: %s.\n", plural.Count(m.Dropped, "earlier message"))
	}
	return b.String()
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }
