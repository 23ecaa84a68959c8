package csiclient

import (
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/fault"
)

func TestMountsWithAndWithoutNosuidAreNotMixed(t *testing.T) {
	plain, confined := mountRecord{Targets: []string{"/srv/a"}}, mountRecord{Targets: []string{"/srv/a"}, Confined: true}
	for name, c := range map[string]struct {
		has     mountRecord
		request MountOptions
		want    error
	}{
		"a confined mount after a plain one": {plain, MountOptions{Target: "/srv/b", Confined: true}, fault.Precondition},
		"the same, at the same path":         {plain, MountOptions{Target: "/srv/a", Confined: true}, fault.Precondition},
		"a plain mount after a confined one": {confined, MountOptions{Target: "/srv/b"}, fault.Precondition},
		"the repair of a confined mount":     {confined, MountOptions{Target: "/srv/a"}, nil},
		"a temporary mount":                  {plain, MountOptions{Target: "/srv/b", Temporary: true, Confined: true}, nil},
	} {
		if got, err := c.has.admit(Volume{}, c.request); !errors.Is(err, c.want) || err == nil && got.Confined != c.has.Confined {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}
