package cephd

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
)

func TestCachesStayBelowTheContainersLimit(t *testing.T) {
	for _, c := range []struct {
		kind        daemon.Kind
		limit, want string
	}{
		{daemon.OSD, "2000000000", "--default-osd-memory-target=1600000000"},
		{daemon.OSD, "1073741824", "--default-osd-memory-target=939524096"},
		{daemon.OSD, "68719476736", ""}, // a node's memory is no reason for a larger cache
		{daemon.MDS, "4294967296", "--default-mds-cache-memory-limit=2147483648"},
		{daemon.MDS, "68719476736", ""},
		{daemon.Mon, "1073741824", ""}, {daemon.OSD, "", ""}, {daemon.MDS, "0", ""},
	} {
		if got := strings.Join(MemoryArguments(c.kind, c.limit), " "); got != c.want {
			t.Errorf("%s with the limit %q: %q, want %q", c.kind, c.limit, got, c.want)
		}
	}
}
