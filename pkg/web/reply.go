package web

import (
	"crypto/rand"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// A browser cannot go back to the response to a form without sending the form again. So it is redirected to a page that shows the response.

// feedback is what a page shows about the form that was just sent.
type feedback struct {
	// Form has the values of a form that was refused, and Error has the reason. Notice confirms an action.
	Form          url.Values
	Error, Notice string
	// Headline is the reason in the user's language, if the Error is from the backend and that language is not English.
	Headline string
	Steps    []nextStep
	// Changed has the present settings, if the form was refused because it had shown other ones.
	Changed model.Settings
	// Unconfirmed is the size to which a volume was not grown, because the user must confirm it first.
	Unconfirmed storage.Bytes
	// Question is the result of an action whose warnings the user must accept first.
	Question model.Result
	// Outcome is the result of an action that has more to report than its notice.
	Outcome model.Result
}

const (
	feedbackParameter = "feedback"
	feedbackLife      = time.Hour
	maxFeedback       = 64
)

// feedbackStore has the feedback on the last forms. Browsers without a login have a list of their own, so that they cannot displace others.
type feedbackStore struct {
	mu   sync.Mutex
	kept map[bool][]keptFeedback // by whether they have a session
}

type keptFeedback struct {
	feedback
	id, session string
	status      int
	at          time.Time
}

// keep returns the ID of the feedback. Its form loses the secrets, which no page shows again.
func (a *feedbackStore) keep(k keptFeedback) string {
	k.id, k.Form = rand.Text()[:20], maps.Clone(k.Form)
	for _, name := range []string{"password", "repeated", "current", "code", "key", "link"} {
		k.Form.Del(name)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.kept == nil {
		a.kept = map[bool][]keptFeedback{}
	}
	list := a.kept[k.session != ""]
	list = append(list, k)
	a.kept[k.session != ""] = slices.Delete(list, 0, max(0, len(list)-maxFeedback))
	return k.id
}

// take returns feedback with a secret only once.
func (a *feedbackStore) take(id, session string, now time.Time) (keptFeedback, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for hasSession, list := range a.kept {
		list = slices.DeleteFunc(list, func(k keptFeedback) bool { return now.Sub(k.at).Abs() > feedbackLife })
		a.kept[hasSession] = list
		if i := slices.IndexFunc(list, func(k keptFeedback) bool { return k.id == id && (!hasSession || k.session == session) }); i >= 0 {
			found := list[i]
			if found.Outcome.HasSecret() {
				a.kept[hasSession] = slices.Delete(list, i, i+1)
			}
			return found, true
		}
	}
	return keptFeedback{}, false
}

// withFeedback returns the URL at which a page shows a view's feedback.
func (s *Server) withFeedback(target string, status int, v *view) string {
	id := s.feedback.keep(keptFeedback{feedback: v.feedback, session: v.Session.ID, status: status, at: s.Now()})
	page, rawQuery, _ := strings.Cut(target, "?")
	query, _ := url.ParseQuery(rawQuery) // the page has encoded it
	query.Set(feedbackParameter, id)
	return pageURL(page, query)
}

// reply shows a view's feedback. A browser sees it at the target. Any other client gets the form's own page at once, with the status.
func (s *Server) reply(w http.ResponseWriter, r *http.Request, status int, v *view, target string) {
	if r.Header.Get("Sec-Fetch-Mode") == "navigate" {
		redirect(w, s.withFeedback(target, status, v)+"#") // the browser would keep the form's fragment, and scroll past the feedback
		return
	}
	if v.Page != loginPage {
		v.state = s.feed.within(r.Context(), maxPageAge)
		s.readDetails(r.Context(), v)
	}
	s.render(w, status, v)
}

// restoreFeedback adds the feedback that the URL names to a view, and returns the page's status.
func (s *Server) restoreFeedback(r *http.Request, v *view) int {
	id := r.URL.Query().Get(feedbackParameter)
	if id == "" {
		return http.StatusOK
	}
	k, found := s.feedback.take(id, v.Session.ID, s.Now())
	if !found {
		v.Expired = true
		return http.StatusOK
	}
	v.feedback = k.feedback
	return k.status
}
