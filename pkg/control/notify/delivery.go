package notify

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// update calls change with a target's record, unless the target has been removed.
func (n *Notifier) update(name string, change func(*record)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r := n.records[name]; r != nil {
		change(r)
	}
}

// deliver sends a target's requested test and its due messages. It starts no new delivery once sendTimeout has passed, so that it does not
// hold up health checks.
func (n *Notifier) deliver(ctx context.Context, t Target) {
	sending, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopGrace, cancel) })()
	if ctx.Err() == nil {
		n.runRequestedTest(sending, t)
	}
	if t.Type == Heartbeat {
		n.beat(ctx, t)
		return
	}
	for started := time.Now(); ctx.Err() == nil && time.Since(started) < sendTimeout; {
		var m Message
		var due bool
		n.update(t.Name, func(r *record) { m, due = r.due(time.Now()) })
		if !due {
			return
		}
		err := n.send(sending, t, m)
		switch {
		case err == nil:
			n.Log.Info("sent a notification", logging.KeyName, t.Name, "title", m.Title)
		case sending.Err() != nil: // the target is not at fault
			return
		case isPartial(err):
			n.Log.Warn("sent a notification to only some recipients", logging.KeyName, t.Name, logging.KeyError, err)
		default:
			n.Log.Warn("cannot send a notification; will retry", logging.KeyName, t.Name, logging.KeyError, err)
		}
		n.update(t.Name, func(r *record) {
			if len(r.Queue) > 0 { // the target may have been removed and added again
				r.record(time.Now(), err)
			}
		})
		n.save(ctx)
	}
}

func (n *Notifier) runRequestedTest(ctx context.Context, t Target) {
	var requested bool
	n.update(t.Name, func(r *record) { requested = t.TestRequest != "" && t.TestRequest != r.Test.Request })
	if !requested {
		return
	}
	result := Test{Request: t.TestRequest}
	if err := n.sendTest(ctx, t); err != nil {
		result.Error = err.Error()
	}
	n.update(t.Name, func(r *record) { r.Test = result })
	n.save(ctx)
}

func (n *Notifier) sendTest(ctx context.Context, t Target) error {
	var m Message
	n.update(t.Name, func(r *record) { m = r.stamp(testMessage(t.Name, n.Site), time.Now(), n.Site) })
	if m.ID == "" {
		return errNoTarget(t.Name, n.Site)
	}
	err := n.send(ctx, t, m)
	if ctx.Err() == nil && t.Err == nil { // t.Err is not recorded: the status shows it directly
		n.update(t.Name, func(r *record) {
			r.recordTest(time.Now(), err)
			r.Lost = r.Lost || err != nil
		})
	}
	return err
}

// Test sends a test message to a target, and waits for the result. It returns fault.NotFound if there is no such target. After a
// successful test, the target's queued messages are sent at once.
func (n *Notifier) Test(ctx context.Context, name string) error {
	if err := n.Reload(ctx); err != nil {
		return err
	}
	n.mu.Lock()
	t, found := find(n.targets, name)
	n.mu.Unlock()
	if !found {
		return errNoTarget(name, n.Site)
	}
	defer n.Wake()
	defer n.save(ctx)
	return n.sendTest(ctx, t)
}

func errNoTarget(name string, site Site) error {
	if err := CheckName(name); err != nil {
		return err
	}
	return fault.New(fault.NotFound, "there is no target %s: `%s` lists the notification targets", name, site.Command("notify", "list"))
}
