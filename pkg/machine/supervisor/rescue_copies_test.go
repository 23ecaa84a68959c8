package supervisor

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestRescueCopiesAreReportedAndPreventADeparture(t *testing.T) {
	dir := t.TempDir()
	if err := checkNoRescueCopies(dir); err != nil || rescueCopyChecks(dir) != nil {
		t.Errorf("without copies: %v", err)
	}
	if err := os.Mkdir(dir+"/before-rescue-1", 0o700); err != nil {
		t.Fatal(err)
	}
	checks := rescueCopyChecks(dir)
	if !errors.Is(checkNoRescueCopies(dir), fault.Precondition) || len(checks) != 1 || !strings.Contains(checks[0].Action, "keys clean") {
		t.Errorf("got %+v", checks)
	}
}
