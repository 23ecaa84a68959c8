package standalone

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/obs/codes"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

// Notifications ignore the severity "info".
func TestExportChecksSeverity(t *testing.T) {
	for count, want := range map[unexported]string{
		{volumes: 1}: localapi.HealthWarn, {osds: 1, targets: 1}: localapi.HealthWarn, {targets: 1}: localapi.SeverityInfo,
	} {
		checks := facts{unexported: count}.exportChecks()
		if len(checks) != 1 || checks[0].Code != string(codes.KeysNotExported) || checks[0].Severity != want {
			t.Errorf("%+v: want the severity %s: %+v", count, want, checks)
		}
	}
}
