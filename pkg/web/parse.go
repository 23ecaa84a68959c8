package web

import (
	"cmp"
	"encoding/base64"
	"errors"
	"maps"
	"net/mail"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	typedPrefix = "typed:" // followed by a disk's ID
	userPrefix  = "user:"  // followed by the name of a share's user, or of a group with its mark
	// forSharing is the type of a new CephFS volume whose next page is the form for its share.
	forSharing = "share"
	// restoreSelected is the verb of the list of files, beside which another form restores the whole folder.
	restoreSelected = "restore-selected"
)

func (v submission) parseAction(form url.Values) (model.Action, error) {
	a := model.Action{
		Verb: model.Verb(form.Get("verb")), User: v.Session.Name, Plan: plan.ID(form.Get("plan")), Node: form.Get("node"),
		Old: form.Get("old"), Name: strings.TrimSpace(form.Get("name")), Volume: form.Get("volume"), Typed: map[plan.DiskID]string{},
		Shared: form.Get("type") == "cephfs" || form.Get("type") == forSharing, Seen: decodeSettings(form.Get(seenField)),
	}
	if a.Verb == restoreSelected {
		a.Verb = model.RestoreFiles
	}
	if !slices.Contains([]string{"rbd", "cephfs", forSharing}, form.Get("type")) && a.Verb == model.CreateVolume {
		return a, errors.New(v.language.text("error.purpose"))
	}
	a.Tolerance, _ = strconv.Atoi(form.Get("tolerance")) // the planner refuses 0
	if a.Verb == model.ForgetBrowser {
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
	if a.Name == "" && (a.Verb == model.CreateVolume || a.Verb == model.SnapshotVolume || a.Verb == model.PlanStack ||
		a.Verb == model.RestoreVolume) {
		return a, errors.New(v.language.text("error.name"))
	}
	if a.Verb == model.CreateVolume || a.Verb == model.GrowVolume || a.Verb == model.AddShare && a.Volume == "" {
		var err error
		number := strings.TrimSpace(form.Get("size"))
		if a.Size, err = storage.ParseBytes(number + form.Get("unit")); err != nil || a.Size < storage.MiB || strings.HasPrefix(number, "+") {
			return a, errors.New(v.language.text("error.size"))
		}
	}
	err := v.parseManagement(&a, form)
	return a, err
}

func placeOf(query url.Values) model.Place {
	return model.Place{
		Snapshot: query.Get("snapshot"), Target: query.Get("target"), Backup: query.Get("backup"), Path: model.Bytes(query.Get("path")),
	}
}

// splitList splits a text at commas and spaces.
func splitList(text string) []string {
	return slices.Collect(strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")))
}

// splitRecipients leaves a malformed list in one piece, so that the backend names it in its refusal.
func splitRecipients(text string) (list []string) {
	if !strings.Contains(text, "<") { // without names, spaces separate too
		return splitList(text)
	}
	addresses, err := mail.ParseAddressList(text)
	if err != nil {
		return []string{text}
	}
	for _, a := range addresses {
		if a.Name != "" {
			a.Address = strconv.Quote(a.Name) + " <" + a.Address + ">"
		}
		list = append(list, a.Address)
	}
	return list
}

// parseManagement reads the fields about backups, shares and machines. The place is in the page's URL, because a hidden field would change
// the line breaks in a path, and the bytes that are not UTF-8.
func (v submission) parseManagement(a *model.Action, form url.Values) error {
	text := func(name string) string { return strings.TrimSpace(form.Get(name)) }
	a.From, a.Confirmation, a.Password = placeOf(v.Query), text("confirmation"), model.Secret(form.Get("password"))
	a.From.Target, a.Force, a.Stop = cmp.Or(text("target"), a.From.Target), form.Has("force"), form.Has("stop")
	a.Approval = text("approval")
	a.Job, a.Owner, a.KeyID, a.Role, a.Keep = text("job"), text("owner"), text("key-id"), Role(text("role")), form.Has("keep")
	if form.Get("password") != form.Get("repeated") && a.Verb != model.AddBackupTarget {
		return errors.New(v.language.text("error.passwords"))
	}
	if a.Verb.ManagesAccounts() || a.Verb.ChangesOwnLogin() {
		return v.parseAccount(a, form)
	}
	switch a.Verb {
	case model.LogIn: // it has its own route, which limits the attempts
		return errors.New(v.language.text("error.incomplete"))
	case model.SetSchedule:
		return v.parseSchedule(&a.Schedule, form)
	case model.PlanNewDisk:
		var err error
		if a.OSD, err = strconv.Atoi(text("osd")); err != nil {
			return errors.New(v.language.text("error.incomplete"))
		}
	case model.RestoreFiles:
		var err error
		if a.Paths, err = v.selectedPaths(form); err == nil && a.Volume == "" {
			err = errors.New(v.language.text("error.volume"))
		}
		return err
	case model.AddBackupTarget, model.AddTarget, model.ChangeTarget:
		a.Server = model.Server{
			Kind: cmp.Or(text("type"), text("kind")), Address: model.Secret(text("address")), Login: text("login"),
			Key: model.Secret(form.Get("key")), Region: text("region"), From: text("from"), To: splitRecipients(text("to")),
			Unencrypted: form.Has("unencrypted"),
		}
	case model.AddShare, model.ChangeShare, model.RemoveShare, model.AddShareGroup, model.SetShareGroup:
		a.Share = accessOf(form)
	}
	return nil
}

// selectedPaths returns nil for a form that has no list of files. The paths are in base64, like any text that a field would change.
func (v submission) selectedPaths(form url.Values) (paths []model.Bytes, _ error) {
	for _, text := range form["file"] {
		name, err := base64.RawURLEncoding.DecodeString(text)
		if err != nil || len(name) == 0 {
			return nil, errors.New(v.language.text("error.incomplete"))
		}
		paths = append(paths, model.Bytes(name))
	}
	if len(paths) == 0 && form.Get("kind") == "selection" {
		return nil, errors.New(v.language.text("error.selection"))
	}
	return paths, nil
}

func accessOf(form url.Values) model.ShareAccess {
	access := model.ShareAccess{
		Protocol: share.Protocol(cmp.Or(form.Get("protocol"), form.Get("kind"))), Networks: splitList(form.Get("networks")),
		ReadOnly: form.Has("read-only"), SMB: share.SMBAccess{TimeMachine: form.Has("time-machine")},
	}
	for _, name := range slices.Sorted(maps.Keys(form)) {
		switch user, isUser := strings.CutPrefix(name, userPrefix); {
		case isUser && form.Get(name) == "write":
			access.SMB.Write = append(access.SMB.Write, user)
		case isUser && form.Get(name) == "read":
			access.SMB.Read = append(access.SMB.Read, user)
		}
	}
	return access
}
