package backups

import (
	"fmt"
	"testing"
)

func TestUntrustedBackupPassesNoOptionToAProgram(t *testing.T) {
	parameters := map[string]string{"pool": "fast", "encrypted": "true", "mkfsOptions": "-d /etc", "fuseMountOptions": "suid", "future": "1"}
	if warnings := dropOptions(parameters); fmt.Sprint(parameters) != "map[encrypted:true pool:fast]" || len(warnings) != 3 {
		t.Errorf("got %v, with the warnings %q", parameters, warnings)
	}
}
