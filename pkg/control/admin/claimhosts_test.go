package admin

import (
	"slices"
	"testing"
)

func TestOnlyNodesWithSeveralCRUSHHostsAreNamed(t *testing.T) {
	nodes := map[int]string{0: "n1", 1: "n1", 2: "n2", 3: "n2", 4: "n3"}
	hosts := map[int]string{0: "n1", 1: "n1", 2: "n2", 3: ClaimHost("a"), 4: ClaimHost("b")}
	if got := nodesWithSeveralHosts(nodes, hosts); !slices.Equal(got, []string{"n2"}) {
		t.Error(got)
	}
}
