package tasks

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func TestEditSendsNoStoredSecretElsewhere(t *testing.T) {
	secret := storage.NewSecret("stored")
	mail := notify.Target{Settings: notify.Settings{Type: notify.Mail, Server: "localhost:587", Username: "nas"}, Password: secret}
	hook := notify.Target{Settings: notify.Settings{Type: notify.Gotify}, URL: secret, Token: secret}
	for i, c := range []struct {
		old  notify.Target
		form model.Server
		want string
	}{
		{mail, model.Server{Address: "localhost:587", Login: "nas", To: []string{"new@example.org"}}, "stored"},
		{mail, model.Server{Address: "other:587", Login: "nas"}, ""},
		{mail, model.Server{Address: "localhost:587", Login: "nas", Unencrypted: true}, ""},
		{mail, model.Server{Address: "other:587", Login: "nas", Key: "new"}, "new"},
		{hook, model.Server{}, "stored"},
		{hook, model.Server{Address: "https://other"}, ""},
	} {
		if got := withServer(c.old, c.form); got.Password.Reveal()+got.Token.Reveal() != c.want {
			t.Errorf("case %d: the secret is not %q", i, c.want)
		}
	}
}
