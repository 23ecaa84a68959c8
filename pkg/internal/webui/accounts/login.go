package accounts

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
	"github.com/holdfast-storage/holdfast/pkg/obs"
)

func errWrongLogin() error {
	return fault.New(fault.Denied, "the name, the password or the code is wrong")
}

// LogIn implements uibackend.Accounts. While the monitors do not respond, it uses this machine's copy.
func (s *Store) LogIn(ctx context.Context, name string, login overview.Login) (overview.Account, error) {
	if !validName.MatchString(name) {
		return overview.Account{}, errWrongLogin()
	}
	done, err := s.guard.turn()
	if err != nil {
		return overview.Account{}, err
	}
	defer done()
	unread := s.Refresh(ctx)
	r, found := s.last().find(name)
	if err := s.guard.attempt(name, found, s.Now()); err != nil {
		return overview.Account{}, err
	}
	if !found {
		r.Password = newHash() // it takes as long as a real one, and matches nothing
	}
	switch {
	case !r.Password.matches(login.Password):
		err = errWrongLogin()
	case r.TOTP != "":
		err = s.redeem(ctx, name, r, login.Code, unread == nil)
	}
	if err != nil {
		if !found {
			name = "(unknown)" // it may be a password in the wrong field
		}
		s.Log.Warn("refused a login to the web page", obs.KeyName, name, "client", login.Client)
		return overview.Account{}, err
	}
	s.guard.forget(name)
	return s.last().describe(name, r), nil
}
