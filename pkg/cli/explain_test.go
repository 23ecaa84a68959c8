package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestExplainFindsACodeHoweverItIsWritten(t *testing.T) {
	for requested, want := range map[string]string{
		"HF-POOL-NEARFULL":  "HF-POOL-NEARFULL",
		"pool-nearfull":     "HF-POOL-NEARFULL",
		"hf_pool_nearfull":  "HF-POOL-NEARFULL",
		"OSD_NEARFULL":      "HF-POOL-NEARFULL",
		"osd-nearfull":      "HF-POOL-NEARFULL",
		"OSD_RACK_DOWN":     "HF-OSD-DOWN",
		"TELEMETRY_CHANGED": "HF-CEPH-OTHER",
	} {
		out, err := runLine(t, "explain "+requested)
		if err != nil || !strings.HasPrefix(out, want+"\n") {
			t.Errorf("explain %s: %v\n%s", requested, err, out)
		}
	}
}

func TestExplainRefusesWhatIsNeitherACodeNorACheck(t *testing.T) {
	for requested, report := range map[string]string{
		"nonsense":    "lists all codes",
		"FOO_BAR":     "lists all codes",
		"HF-":         "lists all codes",
		"nearfull":    "HF-HOST-NEARFULL or HF-POOL-NEARFULL",
		"HF-DISK-GON": "HF-DISK-GONE",
	} {
		if _, err := runLine(t, "explain "+requested); !errors.Is(err, fault.NotFound) || !strings.Contains(err.Error(), report) {
			t.Errorf("explain %s: %v", requested, err)
		}
	}
}
