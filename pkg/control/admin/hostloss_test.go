package admin

import (
	"strings"
	"testing"
)

func TestDataWithoutACopyKeepsTheStrongerWarning(t *testing.T) {
	for _, c := range []struct {
		needed, blocked int
		want            string
	}{{0, 0, ""}, {4, 0, "DATA WILL BE LOST"}, {4, 1, "DATA WILL BE LOST"}, {4, 4, "DATA MAY BE LOST"}} {
		got := HostLoss{all: 8, needed: c.needed, blocked: c.blocked}.Warning("holdfast rescue")
		if (got == "") != (c.want == "") || !strings.HasPrefix(got, c.want) || strings.Contains(got, "holdfast rescue") != (c.blocked > 0) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
