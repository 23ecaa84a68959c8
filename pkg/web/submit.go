package web

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const actionTimeout = 150 * time.Second

// submit performs the action of a form. Forms are posted to their own page, which shows an error next to the values that were entered.
func (s *Server) submit(w http.ResponseWriter, r *http.Request, v *view) {
	ctx, cancel := context.WithTimeout(r.Context(), actionTimeout)
	defer cancel()
	v.state = s.feed.latest.Load()
	action, err := v.submission().parseAction(r.PostForm)
	if err == nil && action.Verb == model.GrowVolume && v.Session.Role == Admin {
		v.state = s.feed.within(ctx, maxPageAge)
		err = v.submission().checkGrowth(action, r.PostForm.Get("beyond-free-space"))
	}
	var result model.Result
	status, isOwn := http.StatusUnprocessableEntity, action.Verb.ChangesOwnLogin()
	switch {
	case v.Session.Role != Admin && !isOwn:
		status, v.Error = http.StatusForbidden, v.language.text("error.viewer")
	case !action.Verb.IsBasic() && !isOwn && v.PasswordURL() != "":
		s.sendToLogin(w, r, v)
		return
	case !action.Verb.IsBasic() && !isOwn && !v.HasFullAccess():
		status, v.Error = http.StatusForbidden, v.whyLimited()
	case err != nil:
		v.Error = err.Error()
	default:
		result = s.act(ctx, v, action)
	}
	v.state = s.feed.within(r.Context(), 0)
	s.reads.forget(v.Session.ID)
	if v.Error != "" {
		s.Log.Warn("action failed", "verb", action.Verb, logging.KeyName, action.User, logging.KeyError, v.Error)
	}
	if v.Error != "" || v.Question.Unconfirmed != "" {
		v.Form = r.PostForm
		s.reply(w, r, status, v, v.Here())
		return
	}
	s.Log.Info("action done", "verb", action.Verb, logging.KeyName, action.User)
	if isOwn && result.Account != nil {
		s.keepLogin(w, r, v, *result.Account)
	}
	s.confirm(w, r, v, action, result)
}

// act sets the view's Error or Question unless the backend has performed the action.
func (s *Server) act(ctx context.Context, v *view, action model.Action) model.Result {
	result, err := s.Backend.Act(ctx, action)
	switch {
	case err != nil:
		v.explain(action.Verb, err)
	case result.Changed != nil:
		v.Changed, v.Error = result.Changed, v.language.text("error.changed")
	case result.Unconfirmed != "":
		v.Question = result
	case result.Enrolment != nil:
		s.enrolments.keep(v.Session, *result.Enrolment, s.Now())
	}
	return result
}

// confirm shows the next page after a successful action.
func (s *Server) confirm(w http.ResponseWriter, r *http.Request, v *view, action model.Action, result model.Result) {
	if action.Verb == model.CreateVolume {
		result.Warnings = append(result.Warnings, v.submission().spaceWarnings(action.Size)...)
	}
	notice, target := v.submission().nextPage(action, result)
	if action.Verb == model.CreateVolume && r.PostForm.Get("type") == forSharing {
		notice, target = "create-volume-share", link("shares", "volume", action.Name, "name", action.Name)
	}
	if result.Summary != "" || len(result.Warnings) > 0 || result.HasSecret() {
		v.Notice, v.Outcome = v.language.textOr("done."+notice, ""), result
		s.reply(w, r, http.StatusOK, v, target)
		return
	}
	s.setCookie(w, "notice", notice, time.Minute)
	if !action.Verb.IsBasic() || action.Verb == model.CreateVolume {
		target += "#" // the browser would keep the fragment of the form's URL, and scroll past the notice
	}
	redirect(w, target)
}

// nextPage returns the page that follows a successful action, and the key of its notice.
func (v submission) nextPage(a model.Action, result model.Result) (notice, target string) {
	notice = string(a.Verb)
	switch {
	case result.Plan != "":
		return "proposed", link("plan", "id", result.Plan)
	case result.Located != "":
		notice += "-" + result.Located
	case result.Started:
		notice = "started"
	case a.Verb == model.TestTarget &&
		slices.ContainsFunc(v.Targets, func(t model.Target) bool { return t.Name == a.Name && t.IsHeartbeat() }):
		notice = "test-heartbeat"
	case a.Verb == model.CancelJob && !a.Stop:
		notice = "dismiss-job"
	}
	switch a.Verb {
	case model.DeleteVolume, model.DeleteSnapshot, model.RollBack, model.RestoreVolume:
		return notice, "storage"
	case model.DeleteBackup, model.RemoveBackupTarget, model.RestoreFiles, model.PromoteMirror, model.ForceMirror:
		return notice, "backups"
	case model.ChangeTarget:
		return notice, "settings"
	case model.AddShare:
		return notice, link("share", "name", a.Name)
	case model.RemoveShare, model.SetSharePassword, model.RemoveShareUser:
		return notice, "shares"
	case model.DeleteBucket, model.RemoveBucketUser, model.RotateBucketKey, model.RevokeBucketKey:
		return notice, "buckets"
	}
	if a.Verb.ManagesAccounts() {
		return notice, "accounts"
	}
	return notice, v.Here()
}

// spaceWarnings warns of a new volume that the cluster cannot fill. A cluster without any free space has its own warning.
func (v submission) spaceWarnings(size storage.Bytes) []string {
	if free := v.Space().Available; v.Lost == "" && v.IsCurrent(model.FromCeph) && free > 0 && size > free {
		return []string{v.language.text("volume.beyond-space", free)}
	}
	return nil
}

// checkGrowth requires a confirmation of the exact size if the cluster may be unable to fill the volume. A volume cannot shrink again.
func (v submission) checkGrowth(a model.Action, confirmed string) error {
	var volume model.Volume
	if found := v.findVolume(a.Volume); found != nil {
		volume = *found
	}
	known, free := v.Lost == "" && v.IsCurrent(model.FromCeph), v.Space().Available
	if a.Size <= volume.Size || known && volume.FitsAt(a.Size, free) || confirmed == strconv.FormatInt(int64(a.Size), 10) {
		return nil
	}
	v.Unconfirmed = a.Size
	if !known {
		return errors.New(v.language.text("error.grow.unknown", a.Size))
	}
	return errors.New(v.language.text("error.grow.space", a.Size, free))
}
