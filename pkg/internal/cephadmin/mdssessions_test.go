package cephadmin_test

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

func TestOnlyAMountWithinADirectoryCounts(t *testing.T) {
	for root, want := range map[string]bool{
		"/volumes/a/1": true, "/volumes//a/1/": true, "volumes/a/1": true, "/volumes/a/1/photos": true, "/volumes/a/1/.snapper": true,
		"": false, "/": false, "/volumes/a": false, "/volumes/a/10": false, "/volumes/a/.snap/x/1": false, "/volumes/a/1/.snap": false,
	} {
		var s cephadmin.MDSSession
		s.Metadata.Root = root
		if got := s.HasMounted("/volumes/a/1"); got != want {
			t.Errorf("%q: got %t", root, got)
		}
	}
}
