package signature

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestOnlyHoldfastsLUKSLabelNamesAnOSD(t *testing.T) {
	const id = "11111111-2222-3333-4444-555555555555"
	for label, want := range map[string]string{LabelOfOSD + id: id, "pvc_name=set1-data-0": ""} {
		header := make([]byte, 512)
		copy(header, "LUKS\xba\xbe\x00\x02")
		copy(header[24:], label)
		copy(header[208:], SubsystemOfOSD+id)
		var c storage.Content
		luks(&c, header)
		if c.OSD == nil || c.OSD.UUID != want || c.OSD.FSID != id {
			t.Errorf("%s: %+v", label, c.OSD)
		}
	}
}
