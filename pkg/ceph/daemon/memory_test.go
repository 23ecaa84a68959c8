package daemon

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestCachesStayBelowTheContainersLimit(t *testing.T) {
	for _, c := range []struct {
		kind        config.Kind
		limit, want string
	}{
		{config.OSD, "2000000000", "--default-osd-memory-target=1600000000"},
		{config.OSD, "1073741824", "--default-osd-memory-target=939524096"},
		{config.OSD, "68719476736", ""}, // a node's memory is no reason for a larger cache
		{config.MDS, "4294967296", "--default-mds-cache-memory-limit=2147483648"},
		{config.MDS, "68719476736", ""},
		{config.Mon, "1073741824", ""}, {config.OSD, "", ""}, {config.MDS, "0", ""},
	} {
		if got := strings.Join(MemoryArguments(c.kind, c.limit), " "); got != c.want {
			t.Errorf("%s with the limit %q: %q, want %q", c.kind, c.limit, got, c.want)
		}
	}
}
