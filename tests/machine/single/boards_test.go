package single

import (
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/boards"
)

func testBoardsFind(t *testing.T, s *prometheus, c *cluster) {
	c.must("volume", "orphans") // makes the services count the orphans
	for _, q := range boards.Queries(t, monitoring, "10s") {
		if q.Staged() { // covered by TestPrometheusFindsEveryTrouble in pkg/machine/supervisor
			continue
		}
		s.await(t, "a board finds series by "+q.Labelled(), func() bool { // a rate needs two samples
			list, err := s.query(q.Labelled())
			if err != nil {
				t.Fatal(err)
			}
			return len(list) > 0
		})
	}
}
