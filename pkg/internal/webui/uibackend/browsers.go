package uibackend

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
)

// maxBrowsers limits the remembered browsers. One more replaces the one that has been unused for the longest time.
const maxBrowsers = 100

// maxLogouts limits the stored logouts. See overview.Logouts.AllBefore.
const maxLogouts = 200

// currentBrowsers returns the browsers that have not expired, the most recently used first.
func (s *stored) currentBrowsers(now time.Time) []overview.Browser {
	return slices.DeleteFunc(slices.Clone(s.Browsers), func(b overview.Browser) bool { return now.Sub(b.LastUsed) > overview.RememberFor })
}

// changeBrowser remembers, renews or forgets a browser, and returns when the change is stored.
func (h *history) changeBrowser(ctx context.Context, a overview.Action, now time.Time) error {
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

func (s *stored) changeBrowser(a overview.Action, now time.Time) error {
	list, browser := s.currentBrowsers(now), a.Browser
	if browser.ID == "" {
		return fault.New(fault.Invalid, "the request names no browser")
	}
	i := slices.IndexFunc(list, func(b overview.Browser) bool { return b.ID == browser.ID })
	isLogout := a.Verb == overview.ForgetBrowser && browser.LoggedOutFor > 0
	if isLogout {
		s.recordLogout(overview.Logout{ID: browser.ID, At: now, Expires: now.Add(browser.LoggedOutFor)})
	}
	switch {
	case isLogout && (i < 0 || list[i].Revoked):
		return nil
	case i >= 0 && list[i].Revoked:
		return fault.New(fault.NotFound, "this login has been revoked")
	case i >= 0:
		if a.Verb != overview.RememberBrowser {
			browser = list[i]
		}
		list = slices.Delete(list, i, i+1)
	case a.Verb != overview.RememberBrowser:
		return fault.New(fault.NotFound, "this browser is no longer remembered")
	}
	browser.LastUsed, browser.Revoked = now, a.Verb == overview.ForgetBrowser
	list = slices.Insert(list, 0, browser)
	s.Browsers = list[:min(len(list), maxBrowsers)]
	if verb := map[overview.Verb]string{overview.RememberBrowser: "remembered", overview.ForgetBrowser: "revoked"}[a.Verb]; verb != "" {
		text := verb + " the login of " + browser.User + " in a browser (" + browser.Agent + ")"
		s.Events = append(s.Events, overview.Event{At: now, Kind: overview.EventUser, Who: a.User, Text: text})
	}
	return nil
}

// recordLogout copies the list, because overviews share it.
func (s *stored) recordLogout(logout overview.Logout) {
	list := slices.DeleteFunc(slices.Clone(s.Logouts.List), func(old overview.Logout) bool { return old.Expires.Before(logout.At) })
	if len(list) >= maxLogouts {
		s.Logouts.AllBefore, list = list[0].At, list[1:]
	}
	list = append(list, logout)
	s.Logouts.List = list
}
