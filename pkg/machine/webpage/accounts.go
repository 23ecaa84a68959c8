package webpage

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/web/backend"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// ChangeAccount serves `holdfast ui account`, and returns all accounts. Only root can call it, so it needs no confirmation.
func (p *Page) ChangeAccount(ctx context.Context, a model.Action) ([]model.Account, error) {
	err := p.createDirs()
	switch {
	case err != nil:
	case a.Verb == "":
		err = p.accounts.Refresh(ctx)
	case !a.Verb.ManagesAccounts():
		err = fault.New(fault.Unsupported, "the action %q is not supported", a.Verb)
	default:
		var t backend.Task
		if t, err = p.accounts.Prepare(ctx, a); err == nil {
			_, err = t.Run(context.WithoutCancel(ctx), nil)
			if err != nil { // it may have had an effect nevertheless
				t.Title = "not completed (" + t.Title + "): " + err.Error()
			}
			p.mu.Lock()
			defer p.mu.Unlock()
			p.record(ctx, "root", t.Title)
		}
	}
	return p.accounts.Known(), err
}
