package backend

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// Accounts stores the users who log in with a password.
type Accounts interface {
	// Refresh reads the accounts that the cluster has stored.
	Refresh(ctx context.Context) error
	// Known returns the result of the last successful Refresh or change, also one before a restart.
	Known() []model.Account
	// LogIn returns fault.Denied for a wrong login, fault.Exists for a used code, and fault.Exhausted after too many. The result has the
	// Account, and an Enrolment after a recovery code.
	LogIn(ctx context.Context, name string, login model.Login) (model.Result, error)
	// Prepare checks an action on an account, and changes nothing.
	Prepare(ctx context.Context, a model.Action) (Task, error)
}

// accountsPause limits how long a login outlives a change of its account on another machine.
const accountsPause = 5 * time.Second

func errNoAccounts() error {
	return fault.New(fault.Unsupported, "on Kubernetes, the web page has no accounts: use `kubectl holdfast ui`")
}

func (b *Backend) refreshAccounts(ctx context.Context) (none struct{}, _ error) {
	if b.config.Accounts == nil {
		return none, nil
	}
	return none, b.config.Accounts.Refresh(ctx)
}

func (b *Backend) logIn(ctx context.Context, a model.Action) (model.Result, error) {
	if b.config.Accounts == nil {
		return model.Result{}, errNoAccounts()
	}
	return b.config.Accounts.LogIn(ctx, a.Name, a.Login)
}

func (b *Backend) prepareAccountTask(ctx context.Context, a model.Action) (Task, error) {
	if b.config.Accounts == nil {
		return Task{}, errNoAccounts()
	}
	return b.config.Accounts.Prepare(ctx, a)
}
