package web

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/plan"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

const (
	actionTimeout = 150 * time.Second
	typedPrefix   = "typed:" // followed by a disk's ID
)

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
	case err == nil:
		result, err = s.Backend.Act(ctx, action)
	}
	v.state = s.feed.within(r.Context(), 0)
	if err != nil {
		s.Log.Warn("action failed", "verb", action.Verb, obs.KeyName, action.User, obs.KeyError, err)
		v.Form, v.Error = r.PostForm, err.Error()
		s.render(w, status, v)
		return
	}
	s.Log.Info("action done", "verb", action.Verb, obs.KeyName, action.User)
	notice, target := string(action.Verb), v.Here()
	if result.Located != "" {
		notice += "-" + result.Located
	}
	if result.Plan != "" {
		notice, target = "proposed", link("plan", "id", result.Plan)
	}
	s.setCookie(w, "notice", notice, time.Minute)
	redirect(w, target)
}

func (v *view) parseAction(form url.Values) (overview.Action, error) {
	a := overview.Action{
		Verb: overview.Verb(form.Get("verb")), User: v.Session.Name, Plan: plan.ID(form.Get("plan")), Node: form.Get("node"),
		Old: form.Get("old"), Name: strings.TrimSpace(form.Get("name")), Volume: form.Get("volume"), Shared: form.Get("type") == "cephfs",
		Typed: map[plan.DiskID]string{},
	}
	a.Tolerance, _ = strconv.Atoi(form.Get("tolerance")) // the planner refuses 0
	if a.Verb == overview.ForgetBrowser {
		a.Browser.ID = form.Get("browser")
	}
	for _, id := range form["disk"] {
		a.Disks = append(a.Disks, storage.DiskID(id))
	}
	for field := range form {
		if id, isTyped := strings.CutPrefix(field, typedPrefix); isTyped {
			a.Typed[plan.DiskID(id)] = form.Get(field)
		}
	}
	if a.Name == "" && (a.Verb == overview.CreateVolume || a.Verb == overview.SnapshotVolume || a.Verb == overview.PlanStack) {
		return a, errors.New(v.language.text("error.name"))
	}
	if a.Verb == overview.CreateVolume || a.Verb == overview.GrowVolume {
		var err error
		number := strings.TrimSpace(form.Get("size"))
		if a.Size, err = storage.ParseBytes(number + form.Get("unit")); err != nil || a.Size < storage.MiB || strings.HasPrefix(number, "+") {
			return a, errors.New(v.language.text("error.size"))
		}
	}
	return a, nil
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
