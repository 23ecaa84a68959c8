package codes

import (
	"strings"
	"testing"
)

func TestEveryCheckOfCephHasACode(t *testing.T) {
	for name := range strings.FieldsSeq(cephChecks) {
		if _, ok := Explain(OfCeph(name)); !ok || !IsCeph(name) {
			t.Errorf("%s has no text", name)
		}
	}
	for _, name := range []string{"OSD_HOST_DOWN", "OSD_RACK_DOWN", "CEPHADM_STRAY_HOST"} {
		if !IsCeph(name) {
			t.Errorf("%s is a check of Ceph", name)
		}
	}
	for _, name := range []string{"", "NONSENSE", "OSD_", "OSD", "osd_down", "HF-OSD-DOWN"} {
		if IsCeph(name) {
			t.Errorf("%q is no check of Ceph", name)
		}
	}
}

// Users may write a check's name with hyphens, and a code without "HF-". If a name matches both a check and a code, the two must mean the
// same.
func TestACodeAndACheckOfOneNameMeanTheSame(t *testing.T) {
	for _, code := range All() {
		name := strings.ReplaceAll(strings.TrimPrefix(string(code), "HF-"), "-", "_")
		if IsCeph(name) && OfCeph(name) != code {
			t.Errorf("%s is %s, but Ceph's %s is %s", name, code, name, OfCeph(name))
		}
	}
}
