package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
)

// Postpone withdraws a local proposal for an OSD that the user has not seen. Unlike a declined one, it is repeated by the next check, also
// after a restart.
func (a *Agent) Postpone(id plan.ID) error {
	err := os.MkdirAll(filepath.Dir(a.postponedFile(id)), 0o700)
	if err == nil {
		err = durable.WriteFile(a.postponedFile(id), nil, 0o600)
	}
	if err == nil {
		err = journal.Withdraw(a.Ledger.Dir, id)
	}
	if err != nil {
		return fmt.Errorf("postpone the proposal %s: %w", id, err)
	}
	a.set(func() { delete(a.proposed, id) })
	return nil
}

func (a *Agent) postponedFile(id plan.ID) string {
	return a.Ledger.OSDsFile() + ".postponed-" + string(id)
}

func (a *Agent) isPostponed(id plan.ID) bool {
	_, err := os.Stat(a.postponedFile(id))
	return err == nil
}

func (a *Agent) forgetPostponed(id plan.ID) error {
	if err := os.Remove(a.postponedFile(id)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("forget the postponed proposal %s: %w", id, err)
	}
	return nil
}
