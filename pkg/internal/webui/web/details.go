package web

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
	"github.com/holdfast-storage/holdfast/pkg/obs"
)

// This file requests the data that only one user's page shows. It must not appear in a live region, because those are shared.

// HasFullAccess reports whether the login may read files and logs, and use the verbs that are not basic.
func (v *view) HasFullAccess() bool {
	return v.Session.Role == Admin && v.server.Now().Before(v.FullAccessEnds())
}

func (v *view) FullAccessEnds() time.Time { return time.UnixMilli(v.Session.FullUntil) }

// CanManage reports whether the page offers the verbs that are not basic.
func (v *view) CanManage() bool { return v.CanChange() && v.HasFullAccess() && v.Namespace == "" }

// whyLimited explains that the login lacks full access.
func (v *view) whyLimited() string {
	if v.Session.Role != Admin {
		return v.language.text("access.viewer")
	}
	return v.language.text("access.limited", v.server.feed.latest.Load().Command+" ui")
}

// LimitedNote returns "" unless a new link would let the user do more.
func (v *view) LimitedNote() string {
	if !v.CanChange() || v.HasFullAccess() || v.Namespace != "" {
		return ""
	}
	return v.whyLimited()
}

// query returns the request for a page's details. Its topic is "" if the page has none.
func (v *view) query() overview.Query {
	q := overview.Query{
		User: v.Session.Name, From: placeOf(v.Query), Name: v.Query.Get("name"), Search: strings.TrimSpace(v.Query.Get("q")),
		After: overview.Bytes(v.Query.Get("after")),
		Topic: map[string]overview.Topic{
			"backup-list": overview.TopicBackups, "files": overview.TopicFiles, "confirm": overview.TopicLoss, "logs": overview.TopicLog,
			"graphs": overview.TopicGraphs,
		}[v.Page],
	}
	if v.Section() == "shares" && v.CanManage() {
		q.Topic = overview.TopicShareUsers
	}
	if q.Topic == overview.TopicLoss {
		q.Action = overview.Action{Verb: overview.Verb(v.Query.Get("verb")), Volume: v.Query.Get("id"), From: q.From}
	}
	return q
}

// readDetails returns false if the login may not read them.
func (s *Server) readDetails(ctx context.Context, v *view) bool {
	switch q := v.query(); {
	case q.Topic == "":
	case q.Topic != overview.TopicGraphs && !v.HasFullAccess():
		v.Unread = v.whyLimited()
		return false
	default:
		var err error
		if v.Details, err = s.Backend.Read(ctx, q); err != nil {
			v.Details, v.Unread = overview.Details{}, err.Error()
		}
	}
	return true
}

// download serves a topic's file. If that fails at once, it shows the reason on the view's page.
func (s *Server) download(topic overview.Topic) func(http.ResponseWriter, *http.Request, *view) {
	return func(w http.ResponseWriter, r *http.Request, v *view) {
		status, q := http.StatusForbidden, v.query()
		q.Topic = topic
		switch {
		case !v.HasFullAccess():
			v.Unread = v.whyLimited()
		case r.Method == http.MethodHead || strings.HasSuffix(r.Header.Get("Sec-Fetch-Site"), "-site"): // a link on another site
			redirect(w, v.Here())
			return
		default:
			err := overview.ServeDownload(w, r, s.Backend, q, func(err error) { s.Log.Warn("a download has stopped", obs.KeyError, err) })
			if err == nil {
				return
			}
			status, v.Unread = http.StatusUnprocessableEntity, err.Error()
		}
		v.state = s.feed.within(r.Context(), maxPageAge)
		s.render(w, status, v)
	}
}
