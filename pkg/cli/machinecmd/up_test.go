package machinecmd

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func TestUpNamesTheChecksThatAffectTheHealth(t *testing.T) {
	var out strings.Builder
	printStarted(&out, &statusapi.Status{Health: "HEALTH_WARN", Checks: []health.Check{
		{Code: "HF-OSD-DOWN", Severity: "HEALTH_WARN", Message: "osd.1 is down"},
		{Code: "HF-NOTE", Severity: health.Info, Message: "only a note"},
	}}, "/data", "holdfast")
	if text := out.String(); !strings.Contains(text, "\nproblem: osd.1 is down (HF-OSD-DOWN)\n") || strings.Contains(text, "HF-NOTE") {
		t.Errorf("got\n%s", text)
	}
}

func TestUpProposesARestartOnlyForFlagsThatItApplies(t *testing.T) {
	for flag, want := range map[string]string{"disk": "osd prepare DISK", "listen": "down` first"} {
		cmd := UpCommand()
		if err := cmd.Flags().Set(flag, "x"); err != nil {
			t.Fatal(err)
		}
		if got := whyFlagsAreIgnored(cmd); !strings.Contains(got, want) {
			t.Errorf("--%s: %s", flag, got)
		}
	}
}
