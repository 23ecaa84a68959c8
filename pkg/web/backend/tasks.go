package backend

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// Task is an action that has passed its checks.
type Task struct {
	// Title is the text of the event, such as "deleted volume photos". For a job it is a noun: "backup of volume photos".
	Title string
	// Loss is set if the user must confirm the task.
	Loss *model.Loss
	// Warnings must be accepted first. The acceptance applies to one Title.
	Warnings []string
	// IsJob makes the task run in the background, without a time limit.
	IsJob bool
	// Args are the values in a job's Title, for its translation.
	Args []string
	// RunsToEnd is set for a job that would leave something unusable if it were cancelled.
	RunsToEnd bool
	// Current is set if the task edits something. It runs only if the user has seen these settings.
	Current model.Settings
	Run     func(ctx context.Context, progress func(string)) (model.Result, error)
	// Undo removes the remains of a cancelled job. It may be nil.
	Undo func(ctx context.Context) error
}

// ErrNoTask is the result of Config.Prepare for a verb of Config.Act.
var ErrNoTask = errors.New("this action needs no confirmation")

func (b *Backend) prepare(ctx context.Context, a model.Action) (Task, error) {
	switch {
	case a.Verb.ManagesAccounts() || a.Verb.ChangesOwnLogin():
		return b.prepareAccountTask(ctx, a)
	case a.Verb == model.EndSessions:
		return b.endSessions(ctx, a), nil
	case b.config.Prepare == nil:
		return Task{}, ErrNoTask
	}
	return b.config.Prepare(ctx, a)
}

func (b *Backend) runTask(ctx context.Context, t Task, a model.Action) (model.Result, error) {
	if t.Current != nil && len(a.Seen) == 0 {
		return model.Result{}, fault.New(fault.Invalid, "nothing was saved, because the form is from an older version: load the page again")
	}
	if t.Current != nil && !maps.Equal(t.Current, a.Seen) {
		return model.Result{Changed: t.Current}, nil
	}
	if t.Loss != nil && strings.TrimSpace(a.Confirmation) != strings.TrimSpace(t.Loss.Confirmation) {
		return model.Result{}, fault.New(fault.Denied, "you did not type %s: nothing was destroyed", t.Loss.Confirmation)
	}
	if accepted := fmt.Sprintf("%.8x", sha256.Sum256([]byte(t.Title))); len(t.Warnings) > 0 && a.Confirmation != accepted {
		return model.Result{Unconfirmed: accepted, Warnings: t.Warnings}, nil
	}
	if t.IsJob {
		return model.Result{Started: true}, b.startJob(ctx, t, a)
	}
	b.config.Log.Info("starting an action of the web page", logging.KeyName, a.User, "action", t.Title)
	result, err := t.Run(ctx, func(string) {})
	if err != nil { // it may have had an effect nevertheless
		t.Title = "not completed (" + t.Title + "): " + err.Error()
	}
	b.recordAction(ctx, a.User, t.Title, err == nil)
	return result, err
}

// Record adds an event that names no file.
func (b *Backend) Record(ctx context.Context, user, text string) {
	b.recordAction(ctx, user, text, true)
}

// recordAction also logs the action, because many actions can push an event out of the history.
func (b *Backend) recordAction(ctx context.Context, user, text string, isPublic bool) {
	b.config.Log.Info("action on the web page", logging.KeyName, user, "action", text)
	b.history.record(context.WithoutCancel(ctx), model.Event{
		At: time.Now(), Kind: model.EventUser, Who: shorten(user, maxEventText), Text: shorten(text, maxEventText), Public: isPublic,
	})
}

// shorten limits a text to a number of bytes.
func shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "…"
}
