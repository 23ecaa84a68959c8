package main

import (
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

func TestANewClusterIsNotMadeBesideOneThatIsThere(t *testing.T) {
	of := func(names ...string) *coordinatorv1.Status {
		s := &coordinatorv1.Status{Name: "c1"}
		for _, name := range names {
			s.Members = append(s.Members, &coordinatorv1.Member{Name: name})
		}
		return s
	}
	if err := checkMemberStatus(of("c1"), "c2"); !errors.Is(err, fault.Precondition) {
		t.Errorf("c1 is what a recovery has left: %v", err)
	}
	if err := checkMemberStatus(of("c1", "c2", "c3"), "c2"); err != nil {
		t.Errorf("c1 was started a moment earlier: %v", err)
	}
	if err := checkMemberStatus(of(), "c2"); err != nil {
		t.Errorf("c1 waits for a cluster itself: %v", err)
	}
}
