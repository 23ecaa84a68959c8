package backupcmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func TestDryRunWarnsOfWhatARuleWouldDelete(t *testing.T) {
	for _, c := range []struct {
		surplus    *statusapi.Surplus
		appendOnly bool
		want       string
	}{
		{surplus: &statusapi.Surplus{}},
		{surplus: &statusapi.Surplus{Backups: new(0)}},
		{surplus: &statusapi.Surplus{Snapshots: 1}, want: "delete 1 snapshot, at once"},
		{surplus: &statusapi.Surplus{Backups: new(3)}, want: "at least 3 older backups on target usb"},
		{surplus: &statusapi.Surplus{Backups: new(3)}, appendOnly: true, want: "on target usb, unless it is still append-only"},
		{surplus: &statusapi.Surplus{BackupsError: "unplugged"}, want: "unknown how many backups would expire: unplugged"},
	} {
		var out strings.Builder
		warnOfSurplus(&out, statusapi.Protected{Target: "usb", AppendOnly: c.appendOnly, Surplus: c.surplus})
		if got := out.String(); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q, want %q", c.surplus, got, c.want)
		}
	}
}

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
		cmd := &cobra.Command{}
		AddProtectFlags(cmd, &backupapi.ProtectRequest{})
		cmd.SetIn(strings.NewReader("y\n"))
		cmd.SetErr(io.Discard)
		err := cmp.Or(cmd.Flags().Set("yes", fmt.Sprint(c.yes)), confirmEarlyExpiry(cmd, statusapi.Protected{Surplus: c.surplus}))
		if (err == nil) != c.want || err != nil && !strings.Contains(err.Error(), "--yes") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
