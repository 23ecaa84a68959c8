package web

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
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
	if v.Session.Stamp != "" {
		return v.language.text("access.password")
	}
	return v.language.text("access.limited", v.server.feed.latest.Load().Command+" ui")
}

// LimitedNote returns "" unless a new login would let the user do more.
func (v *view) LimitedNote() string {
	if !v.CanChange() || v.HasFullAccess() || v.Namespace != "" {
		return ""
	}
	return v.whyLimited()
}

// query returns the request for a page's details. Its topic is "" if the page has none.
func (v *view) query() model.Query {
	q := model.Query{
		User: v.Session.Name, From: placeOf(v.Query), Name: v.Query.Get("name"), Search: strings.TrimSpace(v.Query.Get("q")),
		After: model.Bytes(v.Query.Get("after")), Order: v.Query.Get("order"),
		Topic: map[string]model.Topic{
			"backup-list": model.TopicBackups, "files": model.TopicFiles, "confirm": model.TopicLoss, "logs": model.TopicLog,
			"graphs": model.TopicGraphs, "versions": model.TopicVersions, "buckets": model.TopicBuckets,
		}[v.Page],
	}
	if v.Section() == "shares" && v.CanManage() {
		q.Topic = model.TopicShareUsers
	}
	if v.Page == "backups" && v.CanManage() {
		q.Topic = model.TopicUSBDisks
	}
	if v.Page == "settings" && v.CanManage() && q.Name != "" {
		q.Topic = model.TopicTarget
	}
	if q.Topic == model.TopicLoss {
		q.Action = model.Action{
			Verb: model.Verb(v.Query.Get("verb")), Volume: v.Query.Get("id"), Name: q.Name, KeyID: v.Query.Get("key-id"), From: q.From,
		}
	}
	return q
}

// readDetails returns false if the login may not read them.
func (s *Server) readDetails(ctx context.Context, v *view) bool {
	switch q := v.query(); {
	case q.Topic == "":
	case q.Topic != model.TopicGraphs && !v.HasFullAccess():
		v.Unread = v.whyLimited()
		return false
	case q.Topic == model.TopicLoss && !q.Action.Verb.Destroys():
		v.Unread = v.language.text("missing.text")
	default:
		switch read := s.reads.await(ctx, s.Backend, v.Session.ID, q); {
		case read == nil:
			v.Pending, v.Unread = q.Topic, v.language.textOr("pending."+string(q.Topic), v.language.text("pending.other"))
		case read.err != nil:
			v.Unread, v.UnreadSteps = v.language.separateSteps(read.err.Error(), fault.StepsOf(read.err))
		default:
			v.Details = read.details
		}
	}
	return true
}

// ReloadsItself reports whether the page waits for its details, and a reload loses neither input nor a secret.
func (v *view) ReloadsItself() bool {
	return v.Pending != "" && v.Pending != model.TopicUSBDisks && v.Pending != model.TopicTarget && !v.Outcome.HasSecret()
}

// download serves a topic's file. If that fails at once, it shows the reason on the view's page.
func (s *Server) download(topic model.Topic) func(http.ResponseWriter, *http.Request, *view) {
	return func(w http.ResponseWriter, r *http.Request, v *view) {
		v.state = s.feed.latest.Load()
		status, q := http.StatusUnprocessableEntity, v.query()
		paths, err := v.submission().selectedPaths(r.PostForm)
		q.Topic, q.Paths = topic, paths
		switch {
		case !v.HasFullAccess():
			status, err = http.StatusForbidden, errors.New(v.whyLimited())
		case r.Method == http.MethodHead || strings.HasSuffix(r.Header.Get("Sec-Fetch-Site"), "-site"): // a link on another site
			redirect(w, v.Here())
			return
		case err == nil:
			err = model.ServeDownload(w, r, s.Backend, q, func(err error) { s.Log.Warn("a download has stopped", logging.KeyError, err) })
		}
		switch {
		case err == nil:
		case r.Method == http.MethodPost:
			v.Form, v.Error = r.PostForm, err.Error()
			s.reply(w, r, status, v, v.Here())
		default:
			v.state, v.Unread = s.feed.within(r.Context(), maxPageAge), err.Error()
			s.render(w, status, v)
		}
	}
}
