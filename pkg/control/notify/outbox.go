package notify

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members kubernetes

const (
	maxQueued  = 40
	firstRetry = 10 * time.Second
	lastRetry  = 15 * time.Minute
	// maxDeferral is how long a mail is retried for single recipients, such as while they are greylisted.
	maxDeferral = 6 * time.Hour
)

// outbox holds the undelivered messages of one target, the oldest first. Its exported fields are stored.
type outbox struct {
	Queue     []Message `json:"queue,omitempty"`
	Sequence  uint64    `json:"sequence,omitempty"`
	Delivered time.Time `json:"delivered,omitzero"`
	Error     string    `json:"error,omitempty"` // the error of the last attempt, including tests
	// Lost is true if the error has affected something that is not retried: a test, a mail to a refused recipient, or several heartbeats.
	Lost bool `json:"lost,omitempty"`
	// Refusal is the error of the last mail to all recipients, if one of them will never get it. A successful retry does not clear it.
	Refusal string `json:"refusal,omitempty"`
	Test    Test   `json:"test,omitzero"`

	backoff time.Duration
	retryAt time.Time
}

// Test is the result of the last test that a Target's TestRequest caused.
type Test struct {
	Request string `json:"request"`
	Error   string `json:"error,omitempty"`
}

// stamp sets a message's ID, time and cluster name, and clips its texts.
func (o *outbox) stamp(m Message, now time.Time, site Site) Message {
	o.Sequence++
	m.ID, m.Time, m.Cluster = fmt.Sprintf("%x-%d", now.UnixNano(), o.Sequence), now.UTC().Truncate(time.Second), site.Name
	return m.clipped()
}

// add queues a message. A full queue discards its oldest message, because the newest ones describe the current state.
func (o *outbox) add(m Message) {
	at := slices.IndexFunc(o.Queue, func(m Message) bool { return len(m.OnlyTo) > 0 }) // retries for single recipients delay nothing
	switch at {
	case -1:
		at = len(o.Queue)
	case 0:
		o.retryNow()
	}
	if o.Queue = slices.Insert(o.Queue, at, m); len(o.Queue) > maxQueued {
		o.Queue[1].Dropped += o.Queue[0].Dropped + 1
		o.Queue = o.Queue[1:]
	}
}

// due returns the next message to send.
func (o *outbox) due(now time.Time) (Message, bool) {
	if len(o.Queue) == 0 || now.Before(o.retryAt) && o.retryAt.Sub(now) <= lastRetry { // the clock may have been set back
		return Message{}, false
	}
	return o.Queue[0], true
}

// record stores the result of an attempt to send the first message.
func (o *outbox) record(now time.Time, err error) {
	m, backoff := o.Queue[0], o.backoff
	partial, isPartial := errors.AsType[partialDelivery](err)
	refusal := o.Refusal
	o.recordTest(now, err)
	if len(m.OnlyTo) > 0 && o.Refusal == "" && refusal != "" {
		o.Refusal, o.Error, o.Lost = refusal, cmp.Or(o.Error, refusal), true
	}
	if err == nil || isPartial {
		o.Queue = o.Queue[1:]
		if m.OnlyTo = partial.deferred; len(m.OnlyTo) == 0 {
			return
		}
		if now.Sub(m.Time) > maxDeferral {
			o.Refusal = o.Error
			return
		}
		if o.Queue = append(o.Queue, m); len(o.Queue[0].OnlyTo) == 0 {
			return
		}
	}
	o.backoff = min(max(2*backoff, firstRetry), lastRetry)
	o.retryAt = now.Add(o.backoff)
}

// recordTest stores the result of a test, which is not retried. After a successful test, the queued messages are sent immediately.
func (o *outbox) recordTest(now time.Time, err error) {
	partial, isPartial := errors.AsType[partialDelivery](err)
	if err == nil || isPartial {
		o.Delivered, o.Error, o.Refusal, o.Lost = now.UTC().Truncate(time.Second), "", "", isPartial
		o.retryNow()
	}
	if err != nil {
		o.Error = err.Error()
	}
	if partial.lost {
		o.Refusal = o.Error
	}
}

func (o *outbox) retryNow() { o.backoff, o.retryAt = 0, time.Time{} }

// Status describes a target and its deliveries. It contains no secret.
type Status struct {
	Name string `json:"name"`
	Type Type   `json:"type"`
	// Destination lists the recipients of a mail, or gives the host of a webhook.
	Destination  string `json:"destination"`
	DelaySeconds int    `json:"delay_seconds"`
	// Delivered holds the time at which the target last accepted a message. It is zero if it never has.
	Delivered time.Time `json:"delivered,omitzero"`
	Queued    int       `json:"queued"`
	// Error explains why the last attempt failed. Failing is set if that failure blocks or loses messages, or if the target's settings
	// are unusable.
	Error   string `json:"error,omitempty"`
	Failing bool   `json:"failing"`
	Test    Test   `json:"-"`
}

func (o *outbox) status(t Target) Status {
	s := Status{
		Name: t.Name, Type: t.Type, Destination: t.destination(), DelaySeconds: int(t.delay().Seconds()), Delivered: o.Delivered,
		Queued: len(o.Queue), Error: o.Error, Failing: o.Error != "" && (len(o.Queue) > 0 || o.Lost), Test: o.Test,
	}
	if t.Err != nil {
		s.Error, s.Failing = oneLine(t.Err.Error(), maxDetail), true
	}
	return s
}

// ReachesSomeone reports whether any target gets messages, which a heartbeat does not.
func ReachesSomeone(list []Status) bool {
	return slices.ContainsFunc(list, func(s Status) bool { return s.Type != Heartbeat })
}

// Checks returns a health check for each failing target.
func Checks(list []Status, site Site) (checks []health.Check) {
	for _, s := range list {
		if !s.Failing {
			continue
		}
		c := health.Check{
			Code: string(codes.NotifyFailing), Severity: health.Warn, Message: "the notification target " + s.Name + " fails: " + s.Error,
			Action: "fix the cause, then run `" + site.Command("notify", "test", s.Name) + "`", Subjects: []string{"target " + s.Name},
		}
		if s.Queued > 0 {
			c.Message = fmt.Sprintf("cannot notify %s (%s queued): %s", s.Name, plural.Count(s.Queued, "message"), s.Error)
			c.Action += "; delivery is retried automatically"
		}
		checks = append(checks, c)
	}
	return checks
}
