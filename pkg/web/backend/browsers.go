package backend

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// maxBrowsers limits the remembered browsers. One more replaces the one that has been unused for the longest time.
const maxBrowsers = 100

// maxLogouts limits the stored logouts. See model.Logouts.AllBefore.
const maxLogouts = 200

// currentBrowsers returns the browsers that have not expired, the most recently used first.
func (s *stored) currentBrowsers(now time.Time) []model.Browser {
	return slices.DeleteFunc(slices.Clone(s.Browsers), func(b model.Browser) bool { return now.Sub(b.LastUsed) > model.RememberFor })
}

// changeBrowser remembers, renews or forgets a browser, and returns when the change is stored.
func (h *history) changeBrowser(ctx context.Context, a model.Action, now time.Time) error {
	var refusal error
	err := h.update(ctx, func(s *stored) bool {
		refusal = s.changeBrowser(a, now)
		return refusal == nil
	})
	if err != nil {
		return err
	}
	if refusal != nil {
		return refusal
	}
	return h.flush(ctx)
}

func (s *stored) changeBrowser(a model.Action, now time.Time) error {
	list, browser := s.currentBrowsers(now), a.Browser
	if browser.ID == "" {
		return fault.New(fault.Invalid, "the request names no browser")
	}
	i := slices.IndexFunc(list, func(b model.Browser) bool { return b.ID == browser.ID })
	isLogout := a.Verb == model.ForgetBrowser && browser.LoggedOutFor > 0
	if isLogout {
		s.recordLogout(model.Logout{ID: browser.ID, At: now, Expires: now.Add(browser.LoggedOutFor)})
	}
	switch {
	case isLogout && (i < 0 || list[i].Revoked):
		return nil
	case i >= 0 && list[i].Revoked:
		return fault.New(fault.NotFound, "this login has been revoked")
	case i >= 0:
		if a.Verb != model.RememberBrowser {
			browser = list[i]
		}
		list = slices.Delete(list, i, i+1)
	case a.Verb != model.RememberBrowser:
		return fault.New(fault.NotFound, "this browser is no longer remembered")
	}
	browser.LastUsed, browser.Revoked = now, a.Verb == model.ForgetBrowser
	list = slices.Insert(list, 0, browser)
	s.Browsers = list[:min(len(list), maxBrowsers)]
	if verb := map[model.Verb]string{model.RememberBrowser: "remembered", model.ForgetBrowser: "revoked"}[a.Verb]; verb != "" {
		text := verb + " the login of " + browser.User + " in a browser (" + browser.Agent + ")"
		s.Events = append(s.Events, model.Event{At: now, Kind: model.EventUser, Who: a.User, Text: text, Public: true})
	}
	return nil
}

// recordLogout copies the list, because overviews share it.
func (s *stored) recordLogout(logout model.Logout) {
	list := slices.DeleteFunc(slices.Clone(s.Logouts.List), func(old model.Logout) bool { return old.Expires.Before(logout.At) })
	if len(list) >= maxLogouts {
		s.Logouts.AllBefore, list = list[0].At, list[1:]
	}
	list = append(list, logout)
	s.Logouts.List = list
}

// endSessions names those who cannot log in again by themselves, as far as they are known.
func (b *Backend) endSessions(ctx context.Context, a model.Action) Task {
	warnings := []string{"all logins end, also yours. Those without an account then need a link from `" + b.config.Identity.Command + " ui`"}
	var names []string
	for _, browser := range b.overview(ctx).Browsers {
		if !browser.Revoked {
			names = append(names, browser.User+" ("+browser.Agent+")")
		}
	}
	if len(names) > 0 {
		warnings = append(warnings, "these remembered browsers are logged out: "+plural.List(names, 10))
	}
	return Task{Title: "logged out all users", Warnings: warnings, Run: func(ctx context.Context, _ func(string)) (model.Result, error) {
		return b.config.Act(ctx, a)
	}}
}
