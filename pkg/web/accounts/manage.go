package accounts

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/web/backend"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

var validName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,31}$`)

const maxAccounts = 200

// CheckName returns fault.Invalid for a name that an account cannot have.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fault.New(fault.Invalid, "an account's name has up to 32 lower-case letters, digits, dots, hyphens and underscores")
	}
	return nil
}

// CheckRole returns fault.Invalid for an unknown role.
func CheckRole(role model.Role) error {
	if role != model.Admin && role != model.Viewer {
		return fault.New(fault.Invalid, "the role %q is neither %s nor %s", role, model.Admin, model.Viewer)
	}
	return nil
}

func errNoAccount(name string) error {
	return fault.New(fault.NotFound, "there is no account %s", name)
}

// Prepare implements backend.Accounts.
func (s *Store) Prepare(ctx context.Context, a model.Action) (backend.Task, error) {
	if err := CheckName(a.Name); err != nil {
		return backend.Task{}, err
	}
	if err := s.Refresh(ctx); err != nil {
		return backend.Task{}, fmt.Errorf("nothing was changed: %w", err)
	}
	if a.Verb == model.AddAccount {
		return s.prepareAddition(a)
	}
	r, found := s.last().find(a.Name)
	if !found && (a.Verb != model.RemoveAccount || s.last()[a.Name] == "") { // a damaged record can be removed
		return backend.Task{}, errNoAccount(a.Name)
	}
	if a.Verb.ChangesOwnLogin() {
		return s.prepareOwnChange(ctx, a)
	}
	switch a.Verb {
	case model.SetAccountPassword:
		return s.passwordTask(a), CheckPassword(a.Name, a.Password)
	case model.SetAccountRole:
		t := s.editTask(fmt.Sprintf("made account %s %s", a.Name, a.Role), a.Name, func(r *record) { r.Role = a.Role })
		t.Current = s.last().describe(a.Name, r).Settings()
		return t, CheckRole(a.Role)
	case model.ResetAccountTOTP:
		return s.disableTask(a.Name), nil
	case model.RemoveAccount:
		return backend.Task{
			Title: "deleted account " + a.Name, Loss: &model.Loss{Confirmation: a.Name, Name: a.Name},
			Run: func(ctx context.Context, _ func(string)) (model.Result, error) {
				return model.Result{}, s.write(ctx, func(all entries) (map[string]string, error) { return all.removalOf(a.Name), nil })
			},
		}, nil
	}
	return backend.Task{}, fault.New(fault.Unsupported, "the action %q is not supported", a.Verb)
}

// removalOf returns the changes that remove an account and its used codes.
func (e entries) removalOf(name string) map[string]string {
	changes := map[string]string{}
	for entry := range e {
		if entry == name || strings.HasPrefix(entry, name+"/") {
			changes[entry] = ""
		}
	}
	return changes
}

func (s *Store) checkNew(all entries, name string) error {
	switch {
	case all[name] != "":
		return fault.New(fault.Exists, "account %s already exists", name)
	case len(s.Known()) >= maxAccounts:
		return fault.New(fault.Exhausted, "there are %d accounts: delete one first", maxAccounts)
	}
	return nil
}

func (s *Store) prepareAddition(a model.Action) (backend.Task, error) {
	run := func(ctx context.Context, _ func(string)) (none model.Result, _ error) {
		hash, err := s.hash(a.Name, a.Password)
		if err != nil {
			return none, err
		}
		return none, s.write(ctx, func(all entries) (map[string]string, error) {
			changes := all.removalOf(a.Name)
			changes[a.Name] = s.encode(&record{Role: a.Role, Password: hash})
			return changes, s.checkNew(all, a.Name)
		})
	}
	return backend.Task{Title: fmt.Sprintf("added account %s as %s", a.Name, a.Role), Run: run},
		cmp.Or(s.checkNew(s.last(), a.Name), CheckRole(a.Role), CheckPassword(a.Name, a.Password))
}

// prepareOwnChange verifies the login, so that an open browser is not enough to take an account over.
func (s *Store) prepareOwnChange(ctx context.Context, a model.Action) (t backend.Task, err error) {
	if a.Verb == model.EnableTOTP {
		t.Title = "turned on the second factor of account " + a.Name
		t.Run = func(ctx context.Context, _ func(string)) (model.Result, error) {
			return s.enableTOTP(ctx, a.Name, a.Login.Code)
		}
		if r, _ := s.last().find(a.Name); r.TOTP != "" { // a login has started this setup, and may have been left open since
			_, err = s.verify(ctx, a.Name, a.Login, false)
		}
		return t, err
	}
	if a.Verb == model.ChangePassword { // before a code is used up
		if err := CheckPassword(a.Name, a.Password); err != nil {
			return t, err
		}
	}
	account, err := s.verify(ctx, a.Name, a.Login, true)
	switch a.Verb {
	case model.ChangePassword:
		return s.passwordTask(a), err
	case model.DisableTOTP:
		return s.disableTask(a.Name), err
	}
	t.Title = "started to set up the second factor of account " + a.Name
	t.Run = func(context.Context, func(string)) (r model.Result, err error) {
		r.Enrolment, err = s.startTOTP(account)
		return r, err
	}
	return t, err
}

// hash also lifts the delay after wrong logins, which were for the old password.
func (s *Store) hash(name string, password model.Secret) (passwordHash, error) {
	done, err := s.guard.turn()
	if err != nil {
		return passwordHash{}, err
	}
	defer done()
	s.guard.forget(name)
	h := newHash()
	h.Key = h.derive(password)
	return h, nil
}

func (s *Store) passwordTask(a model.Action) backend.Task {
	run := func(ctx context.Context, _ func(string)) (r model.Result, _ error) {
		hash, err := s.hash(a.Name, a.Password)
		if err == nil {
			r.Account, err = s.edit(ctx, a.Name, func(r *record) error {
				r.Password = hash
				return nil
			})
		}
		return r, err
	}
	return backend.Task{Title: "changed the password of account " + a.Name, Run: run}
}

func (s *Store) disableTask(name string) backend.Task {
	return s.editTask("turned off the second factor of account "+name, name, func(r *record) { r.TOTP, r.Recovery = "", nil })
}

func (s *Store) editTask(title, name string, change func(*record)) backend.Task {
	return backend.Task{Title: title, Run: func(ctx context.Context, _ func(string)) (r model.Result, err error) {
		r.Account, err = s.edit(ctx, name, func(r *record) error {
			change(r)
			return nil
		})
		return r, err
	}}
}

// edit changes an account, and ends its logins.
func (s *Store) edit(ctx context.Context, name string, change func(*record) error) (*model.Account, error) {
	var r record
	err := s.write(ctx, func(all entries) (changes map[string]string, _ error) {
		var found bool
		if r, found = all.find(name); !found {
			return nil, errNoAccount(name)
		}
		secret := r.TOTP
		if err := change(&r); err != nil {
			return nil, err
		}
		changes = map[string]string{}
		if r.TOTP != secret {
			changes = all.removalOf(name)
		}
		changes[name] = s.encode(&r)
		return changes, nil
	})
	if err != nil {
		return nil, err
	}
	return new(s.last().describe(name, r)), nil
}

// encode gives a record a new stamp.
func (s *Store) encode(r *record) string {
	r.Version, r.Stamp, r.Changed = recordVersion, rand.Text()[:16], s.Now().UTC().Truncate(time.Second)
	data, _ := document.Encode(r, r.Unknown) // it has only strings, numbers and a time of this era
	return string(data)
}
