package web

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

const actionTimeout = 150 * time.Second

// submit performs the action of a form. Forms are posted to their own page, which shows an error next to the values that were entered.
func (s *Server) submit(w http.ResponseWriter, r *http.Request, v *view) {
	ctx, cancel := context.WithTimeout(r.Context(), actionTimeout)
	defer cancel()
	status := http.StatusUnprocessableEntity
	action, err := v.parseAction(r.PostForm)
	if err == nil && action.Verb == overview.GrowVolume && v.Session.Role == Admin {
		v.state = s.feed.within(ctx, maxPageAge)
		err = v.checkGrowth(action, r.PostForm.Get("beyond-free-space"))
	}
	var result overview.Result
	switch {
	case v.Session.Role != Admin:
		status, err = http.StatusForbidden, errors.New(v.language.text("error.viewer"))
	case !action.Verb.IsBasic() && !v.HasFullAccess():
		status, err = http.StatusForbidden, errors.New(v.whyLimited())
	case err == nil:
		result, err = s.Backend.Act(ctx, action)
	}
	if err == nil && result.Unconfirmed != "" {
		v.Question, err = result, errors.New(v.language.text("error.unconfirmed"))
	}
	v.state = s.feed.within(r.Context(), 0)
	if err != nil {
		s.Log.Warn("action failed", "verb", action.Verb, obs.KeyName, action.User, obs.KeyError, err)
		v.Form, v.Error = r.PostForm, err.Error()
		s.readDetails(r.Context(), v)
		s.render(w, status, v)
		return
	}
	if action.Verb == overview.CreateVolume {
		result.Warnings = append(result.Warnings, v.spaceWarnings(action.Size)...)
	}
	s.Log.Info("action done", "verb", action.Verb, obs.KeyName, action.User)
	notice, target := v.nextPage(action, result)
	if result.Summary != "" || len(result.Warnings) > 0 { // a redirect would need a place to store them, and a new password
		v.Notice, v.Outcome = v.language.textOr("done."+notice, ""), result
		s.readDetails(r.Context(), v)
		s.render(w, http.StatusOK, v)
		return
	}
	s.setCookie(w, "notice", notice, time.Minute)
	if !action.Verb.IsBasic() {
		target += "#" // the browser would keep the fragment of the form's URL, and scroll past the notice
	}
	redirect(w, target)
}

// nextPage returns the page that follows a successful action, and the key of its notice.
func (v *view) nextPage(a overview.Action, result overview.Result) (notice, target string) {
	notice = string(a.Verb)
	switch {
	case result.Plan != "":
		return "proposed", link("plan", "id", result.Plan)
	case result.Located != "":
		notice += "-" + result.Located
	case result.Started:
		notice = "started"
	}
	switch a.Verb {
	case overview.DeleteVolume, overview.DeleteSnapshot, overview.RollBack, overview.RestoreVolume:
		return notice, "storage"
	case overview.DeleteBackup, overview.RemoveBackupTarget, overview.RestoreFiles:
		return notice, "backups"
	case overview.AddShare:
		return notice, link("share", "name", a.Name)
	case overview.RemoveShare:
		return notice, "shares"
	}
	return notice, v.Here()
}

// spaceWarnings warns of a new volume that the cluster cannot fill. A cluster without any free space has its own warning.
func (v *view) spaceWarnings(size storage.Bytes) []string {
	if free := v.Space().Available; v.Lost == "" && v.IsCurrent(overview.FromCeph) && free > 0 && size > free {
		return []string{v.language.text("volume.beyond-space", free)}
	}
	return nil
}

// checkGrowth requires a confirmation of the exact size if the cluster may be unable to fill the volume. A volume cannot shrink again.
func (v *view) checkGrowth(a overview.Action, confirmed string) error {
	var volume overview.Volume
	if found := v.findVolume(a.Volume); found != nil {
		volume = *found
	}
	known, free := v.Lost == "" && v.IsCurrent(overview.FromCeph), v.Space().Available
	if a.Size <= volume.Size || known && volume.FitsAt(a.Size, free) || confirmed == strconv.FormatInt(int64(a.Size), 10) {
		return nil
	}
	v.Unconfirmed = a.Size
	if !known {
		return errors.New(v.language.text("error.grow.unknown", a.Size))
	}
	return errors.New(v.language.text("error.grow.space", a.Size, free))
}
