package backups

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestUntrustedBackupPassesNoOptionToAProgram(t *testing.T) {
	parameters := map[string]string{"pool": "fast", "encrypted": "true", "mkfsOptions": "-d /etc", "fuseMountOptions": "suid", "future": "1"}
	if warnings := dropOptions(parameters); fmt.Sprint(parameters) != "map[encrypted:true pool:fast]" || len(warnings) != 3 {
		t.Errorf("got %v, with the warnings %q", parameters, warnings)
	}
}

func TestPageAddsNoServerWhileAMachineRunsAnOlderVersion(t *testing.T) {
	x := newSession(&access{machine: New(Config{RequireFormat: func(context.Context, int) error { return fault.Precondition }}).machine})
	_, err := x.repositories.addTarget(t.Context(), backupapi.AddRequest{Name: "a", Location: "rest:https://example.org/a", Untrusted: true})
	if !errors.Is(err, fault.Precondition) {
		t.Error(err)
	}
}
