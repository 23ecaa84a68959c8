package verdict

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// Notifications ignore the severity "info".
func TestExportChecksSeverity(t *testing.T) {
	for count, want := range map[UnexportedKeys]health.Level{
		{Volumes: 1}: health.Warn, {OSDs: 1, Targets: 1}: health.Warn, {Targets: 1}: health.Info,
	} {
		checks := Facts{UnexportedKeys: count}.exportChecks()
		if len(checks) != 1 || checks[0].Code != string(codes.KeysNotExported) || checks[0].Severity != want {
			t.Errorf("%+v: want the severity %s: %+v", count, want, checks)
		}
	}
}
