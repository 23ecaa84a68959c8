package csiclient

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
)

func TestATakenSnapshotNameNamesItsVolumeAndAFreeName(t *testing.T) {
	daily := volumeapi.Record{Kind: "snapshot", Name: "daily", Origin: &volumeapi.Origin{Name: "photos"}}
	text := errNameTaken(daily, func(name string) bool { return name == "daily-2" }).Error()
	if !strings.Contains(text, `of volume "photos"`) || !strings.Contains(text, `"daily-3"`) {
		t.Error(text)
	}
}
