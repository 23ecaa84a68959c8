package plancmd

import (
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestYesIsEnoughForAPlanThatDestroysNothing(t *testing.T) {
	for _, c := range []struct {
		name    string
		consent planConsent
		needed  string
		want    string
		err     error
	}{
		{"nothing said", planConsent{}, "p1", "", nil},
		{"--yes, nothing is destroyed", planConsent{yes: true}, "p1", "p1", nil},
		{"--yes, disks are at stake", planConsent{yes: true}, "WD-1,WD-2", "", fault.Denied},
		{"the token", planConsent{token: "WD-1,WD-2"}, "WD-1,WD-2", "WD-1,WD-2", nil},
	} {
		got, err := c.consent.tokenFor("p1", c.needed)
		if got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: %q, %v", c.name, got, err)
		}
	}
}
