package csiclient

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/rpc/volumeapi"
)

func TestATakenSnapshotNameNamesItsVolumeAndAFreeName(t *testing.T) {
	var all []volumeapi.Record
	if err := json.Unmarshal([]byte(`[{"kind": "snapshot", "name": "daily", "origin": {"id": "v1"}}, {"kind": "snapshot", "name": "daily-2"},
		{"kind": "volume", "name": "photos", "id": "v1"}]`), &all); err != nil {
		t.Fatal(err)
	}
	if text := errNameTaken(all[0], all).Error(); !strings.Contains(text, `of volume "photos"`) || !strings.Contains(text, `"daily-3"`) {
		t.Error(text)
	}
}
