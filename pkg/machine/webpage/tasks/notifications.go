package tasks

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
)

func (m Machine) notifications() notify.Directory {
	return notify.Directory{DataDir: m.Dir, Site: notify.Site{
		Name: notify.MachineName(), Command: func(words ...string) string { return datadir.Command(m.Dir, words...) },
	}}
}

func (m Machine) addNotifyTarget(_ context.Context, a action) (task, error) {
	s := a.Server
	t, key := notify.Target{Name: a.Name, Settings: notify.Settings{Type: notify.Type(s.Kind)}}, storage.NewSecret(string(s.Key))
	if t.Type == notify.Mail {
		t.Server, t.From, t.To, t.Username, t.Password = string(s.Address), s.From, s.To, s.Login, key
		if s.Unencrypted {
			t.TLS = notify.NoTLS
		}
	} else {
		t.URL, t.Token, t.AllowHTTP = storage.NewSecret(string(s.Address)), key, s.Unencrypted
	}
	return task{Title: "added notification target " + a.Name, Run: func(ctx context.Context, _ func(string)) (result, error) {
		_, err := m.notifications().Add(ctx, t, false, false)
		return result{}, err
	}}, t.Validate() // before the name is logged, because it may be a URL
}

func (m Machine) removeNotifyTarget(_ context.Context, a action) (task, error) {
	return task{Title: "removed notification target " + a.Name, Run: func(ctx context.Context, _ func(string)) (result, error) {
		_, err := m.notifications().Remove(ctx, a.Name, false)
		return result{}, err
	}}, nil
}
