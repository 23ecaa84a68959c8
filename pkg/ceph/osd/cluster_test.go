package osd

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

func TestOSDLocationInCRUSHMap(t *testing.T) {
	for text, want := range map[string]string{
		`{"public_addrs": {"addrvec": [{"type": "v2", "addr": "10.0.0.7:6800", "nonce": 17}, {"type": "v1", "addr": ` +
			`"10.0.0.7:6801", "nonce": 17}]}}`: "10.0.0.7",
		`{"public_addrs": {"addrvec": [{"type": "v2", "addr": ` +
			`"[fd00::7]:6800", "nonce": 17}]}}`: "fd00::7",
		`{"public_addrs": {"addrvec": []}}`: "invalid IP",
		`{}`:                                "invalid IP",
	} {
		var e entry
		if err := json.Unmarshal([]byte(text), &e); err != nil || addressOf(e).String() != want {
			t.Errorf("%s: %s, %v", text, addressOf(e), err)
		}
	}
}

func TestOSDGoesOnlyWhereOthersCanHoldItsData(t *testing.T) {
	var m commands.OSDMap
	text := `{"pools": [{"pool_name": ".mgr", "size": 1}, {"pool_name": "rbd", "size": 3}],
		"osds": [{"osd": 0, "up": 1, "in": 1}, {"osd": 1, "up": 1, "in": 1}, {"osd": 2, "up": 1, "in": 1}, {"osd": 3, "up": 0, "in": 1}]}`
	if err := json.Unmarshal([]byte(text), &m); err != nil {
		t.Fatal(err)
	}
	if err := checkRemovable(m, 3); err != nil {
		t.Error(err)
	}
	if err := checkRemovable(m, 0); !errors.Is(err, fault.Precondition) ||
		!strings.Contains(err.Error(), "pool rbd needs 3 OSDs, but only 2 others are up and in, osd.3 is down") ||
		!strings.Contains(err.Error(), "osd prepare DISK") {
		t.Error(err)
	}
}
