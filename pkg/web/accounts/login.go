package accounts

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func errWrongLogin() error {
	return fault.New(fault.Denied, "the name, the password or the code is wrong")
}

// LogIn implements backend.Accounts. While the monitors do not respond, it uses this machine's copy.
func (s *Store) LogIn(ctx context.Context, name string, login model.Login) (model.Account, error) {
	if !validName.MatchString(name) {
		return model.Account{}, errWrongLogin()
	}
	done, err := s.guard.turn()
	if err != nil {
		return model.Account{}, err
	}
	defer done()
	unread := s.Refresh(ctx)
	r, found := s.last().find(name)
	if err := s.guard.attempt(name, found, s.Now()); err != nil {
		return model.Account{}, err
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
		s.Log.Warn("refused a login to the web page", logging.KeyName, name, "client", login.Client)
		return model.Account{}, err
	}
	s.guard.forget(name)
	return s.last().describe(name, r), nil
}
