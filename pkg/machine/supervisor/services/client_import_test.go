package services

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

func TestClientDropsTheMonitorsV1AddressesWhenAnOSDLacksThatProtocol(t *testing.T) {
	both := []string{"[v2:10.0.0.1:1,v1:10.0.0.1:2]", "[v2:[fd00::1]:1,v1:[fd00::1]:2]"}
	for osds, want := range map[string][]string{
		`{"up": 1, "public_addrs": {"addrvec": [{"type": "v2"}, {"type": "v1"}]}}, {"up": 0}`: both,
		`{"up": 1, "public_addrs": {"addrvec": [{"type": "v2"}]}}`:                            {"[v2:10.0.0.1:1]", "[v2:[fd00::1]:1]"},
	} {
		var now installation.OSDMap
		if err := json.Unmarshal([]byte(`{"osds": [`+osds+`]}`), &now); err != nil {
			t.Fatal(err)
		}
		if got := usableMonitors(both, now); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", osds, got, want)
		}
	}
}
