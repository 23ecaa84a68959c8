package csiclient

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestMountsOfThePageAndOfCommandsAreNotMixed(t *testing.T) {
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

func TestSetuidIsOffUnlessRequestedOrMountedByAnOlderVersion(t *testing.T) {
	at := []string{"/srv/a"}
	old, safe := mountRecord{Targets: at}, mountRecord{Targets: at, AllowSetuid: new(false)}
	for name, c := range map[string]struct {
		has                 mountRecord
		isRequested, allows bool
		isRecorded          bool
		want                error
	}{
		"a first mount":                 {mountRecord{}, false, false, true, nil},
		"a request":                     {mountRecord{}, true, true, true, nil},
		"the mount after a reboot":      {safe, false, false, true, nil},
		"the same, after a request":     {mountRecord{Targets: at, AllowSetuid: new(true)}, false, true, true, nil},
		"the same, of an older version": {old, false, true, false, nil},
		"a request for that mount":      {old, true, true, true, nil},
		"a request while it is off":     {safe, true, false, true, fault.Precondition},
		"an older version's page":       {mountRecord{Targets: at, Confined: true}, false, false, false, nil},
	} {
		request := MountOptions{Target: at[0], AllowSetuid: c.isRequested}
		got, err := c.has.admit(Volume{}, request)
		next := mountRecord{Confined: c.has.Confined, AllowSetuid: c.has.nextSetuid(request)}
		if !errors.Is(err, c.want) ||
			err == nil && (got.AllowSetuid != c.allows || next.allowsSetuid() != c.allows || (next.AllowSetuid != nil) != c.isRecorded) {
			t.Errorf("%s: got %+v and %+v, %v", name, got, next, err)
		}
	}
}

func TestRootIsOpenToAllOnlyWithoutTheStickyBit(t *testing.T) {
	dir := t.TempDir()
	for mode, want := range map[uint32]bool{0o777: true, 0o1777: false, 0o775: false} {
		if err := unix.Chmod(dir, mode); err != nil || isOpenToAll(dir) != want {
			t.Errorf("mode %o: %v", mode, err)
		}
	}
}
