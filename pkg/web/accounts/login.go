package accounts

import (
	"cmp"
	"context"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func errWrongLogin() error {
	return fault.New(fault.Denied, "the name, the password or the code is wrong")
}

func errUsedCode() error {
	return fault.New(fault.Exists, "this code has already been used: wait for the app's next code, or use another recovery code")
}

// LogIn implements backend.Accounts.
func (s *Store) LogIn(ctx context.Context, name string, login model.Login) (result model.Result, _ error) {
	account, err := s.verify(ctx, name, login, true)
	if err == nil && account.TOTP && isRecoveryCode(login.Code) { // the phone is probably lost
		result.Enrolment, err = s.startTOTP(account)
	}
	result.Account = &account
	return result, err
}

// verify uses this machine's copy while the monitors do not respond.
func (s *Store) verify(ctx context.Context, name string, login model.Login, needsCode bool) (model.Account, error) {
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
	isLast, err := s.guard.attempt(name, found, s.Now())
	if err != nil {
		return model.Account{}, err
	}
	if !found {
		r.Password = newHash() // it takes as long as a real one, and matches nothing
	}
	switch {
	case !r.Password.matches(login.Password):
		err = errWrongLogin()
	case r.TOTP != "" && needsCode:
		err = s.redeem(ctx, name, r, login.Code, unread == nil)
	}
	if err != nil {
		if !found {
			name = "(unknown)" // it may be a password in the wrong field
		} else if isLast {
			s.Record(ctx, name, fmt.Sprintf("is locked out after %d wrong logins, the last from %s", freeFailures, cmp.Or(login.Client, "a form")))
		}
		s.Log.Warn("refused a login to the web page", logging.KeyName, name, "client", login.Client)
		return model.Account{}, err
	}
	s.guard.forget(name)
	account := s.last().describe(name, r)
	if account.TOTP && needsCode && isRecoveryCode(login.Code) {
		s.Record(ctx, name, fmt.Sprintf("used a recovery code, and has %d left", account.RecoveryCodes))
	}
	return account, nil
}
