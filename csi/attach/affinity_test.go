package attach

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

func TestReadAffinityIsAddedUnlessTheUserChoosesAPolicy(t *testing.T) {
	for _, c := range [][3]string{
		{"host:n1|zone:a", "", "crush_location=host:n1|zone:a,read_from_replica=localize "},
		{"host:n1", "crush_location=rack:r1", "=60,crush_location=rack:r1,read_from_replica=localize "},
		{"host:n1", "read_from_replica=no", "=60,read_from_replica=no "},
		{"host:n1,name=admin", "", "=60 "},
		{"", "", "=60 "},
	} {
		line, err := krbdLine(t.Context(), Image{
			Endpoint: ceph.Endpoint{Monitors: []string{"10.0.0.1:6789"}}, Pool: "p", Name: "i", Location: c[0],
			MapOptions: "krbd:mount_timeout=60," + c[1],
		})
		if err != nil || !strings.Contains(line, c[2]) {
			t.Errorf("%q: the line is %q: %v", c, line, err)
		}
	}
}
