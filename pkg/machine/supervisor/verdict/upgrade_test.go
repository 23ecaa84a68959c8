package verdict

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

func TestSingleMachineReportsDaemonsOfAReplacedCeph(t *testing.T) {
	checks := Facts{Outdated: []string{"mon.a", "osd.0"}}.MachineChecks()
	if len(checks) != 1 || checks[0].Code != string(codes.UpgradePending) || !strings.Contains(checks[0].Action, "`holdfast down`") {
		t.Errorf("got %+v", checks)
	}
}
