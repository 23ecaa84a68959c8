package tasks

import (
	"cmp"
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func (m Machine) notifications() notify.Directory {
	return notify.Directory{DataDir: m.Dir, Site: notify.Site{
		Name: notify.MachineName(), Command: func(words ...string) string { return datadir.Command(m.Dir, words...) },
	}}
}

// serverOf leaves out the secrets.
func serverOf(t notify.Target) model.Server {
	return model.Server{
		Kind: string(t.Type), Address: model.Secret(t.Server), Login: t.Username, From: t.From, To: t.To,
		Unencrypted: t.AllowHTTP || t.TLS == notify.NoTLS,
	}
}

// withServer keeps the secrets that a form has left empty, but never sends them to another address.
func withServer(t notify.Target, s model.Server) notify.Target {
	address, key := s.Address.Reveal(), storage.NewSecret(s.Key.Reveal())
	if t.Type != notify.Mail {
		if address != "" {
			t.URL = storage.NewSecret(address)
		}
		if address != "" || s.Key != "" {
			t.Token = key
		}
		t.AllowHTTP = s.Unencrypted
		return t
	}
	if s.Key != "" || address != t.Server || s.Login != t.Username || s.Unencrypted && t.TLS != notify.NoTLS {
		t.Password = key
	}
	if s.Unencrypted {
		t.TLS = notify.NoTLS
	} else if t.TLS == notify.NoTLS || address != t.Server {
		t.TLS = ""
	}
	t.Server, t.From, t.To, t.Username = address, s.From, s.To, s.Login
	return t
}

func (m Machine) storeNotifyTarget(title string, t notify.Target, replace bool) (task, error) {
	return task{Title: title + t.Name, Run: func(ctx context.Context, _ func(string)) (result, error) {
		_, err := m.notifications().Add(ctx, t, replace, false)
		return result{}, err
	}}, t.Validate() // before the name is logged, because it may be a URL
}

func (m Machine) addNotifyTarget(_ context.Context, a action) (task, error) {
	t := notify.Target{Name: a.Name, Settings: notify.Settings{Type: notify.Type(a.Server.Kind)}}
	return m.storeNotifyTarget("added notification target ", withServer(t, a.Server), false)
}

func (m Machine) changeNotifyTarget(ctx context.Context, a action) (task, error) {
	old, err := m.notifications().Target(ctx, a.Name)
	if err = cmp.Or(err, old.Err); err != nil {
		return task{}, err
	}
	t, err := m.storeNotifyTarget("changed notification target ", withServer(old, a.Server), true)
	t.Current = serverOf(old).Settings()
	return t, err
}

func (m Machine) removeNotifyTarget(ctx context.Context, a action) (task, error) {
	removed, err := m.notifications().Remove(ctx, a.Name, true)
	if err != nil {
		return task{}, err
	}
	warnings := []string{removed.Destination + " gets nothing more through target " + a.Name + ", whose settings and secrets are deleted"}
	all, err := m.notifications().Statuses(ctx)
	if !notify.ReachesSomeone(slices.DeleteFunc(all, func(s notify.Status) bool { return s.Name == a.Name })) {
		warnings = append(warnings, "this machine then has no target that is told when a disk fails")
	}
	run := func(ctx context.Context, _ func(string)) (result, error) {
		_, err := m.notifications().Remove(ctx, a.Name, false)
		return result{}, err
	}
	return task{Title: "removed notification target " + a.Name, Warnings: warnings, Run: run}, err
}
