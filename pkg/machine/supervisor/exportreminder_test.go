package supervisor

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// Notifications ignore the severity "info".
func TestExportChecksSeverity(t *testing.T) {
	for count, want := range map[unexported]health.Level{
		{volumes: 1}: health.Warn, {osds: 1, targets: 1}: health.Warn, {targets: 1}: health.Info,
	} {
		checks := facts{unexported: count}.exportChecks()
		if len(checks) != 1 || checks[0].Code != string(codes.KeysNotExported) || checks[0].Severity != want {
			t.Errorf("%+v: want the severity %s: %+v", count, want, checks)
		}
	}
}
