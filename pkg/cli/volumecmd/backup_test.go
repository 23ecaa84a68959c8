package volumecmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func TestProtectShorterRuleInScript(t *testing.T) {
	early := []statusapi.EarlyExpiry{{Name: "data-auto-1", Time: time.Now(), Expires: time.Now()}}
	for name, c := range map[string]struct {
		surplus   *statusapi.Surplus
		yes, want bool
	}{
		"the rule keeps as much":    {&statusapi.Surplus{Early: []statusapi.EarlyExpiry{}}, false, true},
		"it keeps less":             {&statusapi.Surplus{Early: early}, false, false},
		"that is confirmed":         {&statusapi.Surplus{Early: early}, true, true},
		"the target cannot be read": {&statusapi.Surplus{Early: []statusapi.EarlyExpiry{}, BackupsError: "not mounted"}, false, false},
	} {
		cmd := volumeProtect()
		cmd.SetIn(strings.NewReader("y\n"))
		cmd.SetErr(io.Discard)
		err := cmp.Or(cmd.Flags().Set("yes", fmt.Sprint(c.yes)), confirmEarlyExpiry(cmd, statusapi.Protected{Surplus: c.surplus}))
		if (err == nil) != c.want || err != nil && !strings.Contains(err.Error(), "--yes") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
