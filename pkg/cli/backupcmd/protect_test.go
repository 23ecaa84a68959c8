package volumecmd

import (
	"strings"
	"testing"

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
