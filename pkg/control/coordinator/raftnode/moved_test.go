//go:build !race

package raftnode_test

import (
	"fmt"
	"testing"
)

// TestAllMembersMoveToNewAddresses runs without the race detector, which would report hashicorp/raft (1.7.3 and 1.8.0) in one of four
// runs: updateLastAppended reads a follower's ID without its lock while the leader stores the follower's new address. That is harmless,
// because the leader writes the same ID back.
func TestAllMembersMoveToNewAddresses(t *testing.T) {
	c := newCluster(t, 3)
	c.write("before")
	moved := map[string]string{}
	for i, m := range c.members {
		c.members[i] = c.member(m.Name)
		moved[m.Address] = c.members[i].Address
	}
	for i, list := range []map[string]string{moved, nil} { // at the second start, the log must have the addresses
		c.moved = list
		for name := range c.nodes {
			c.end(name)
		}
		for _, m := range c.members {
			c.start(m, nil)
		}
		c.write(fmt.Sprint("after", i))
		c.all(fmt.Sprint("after", i))
		c.all("before")
	}
}
