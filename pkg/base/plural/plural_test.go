package plural_test

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
)

func TestOnlyOneIsSingular(t *testing.T) {
	for _, c := range []struct {
		n          int
		noun, want string
	}{
		{0, "disk", "0 disks"},
		{1, "disk", "1 disk"},
		{2, "more OSD", "2 more OSDs"},
		{1, "pass", "1 pass"},
		{3, "pass", "3 passes"},
	} {
		if got := plural.Count(c.n, c.noun); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
