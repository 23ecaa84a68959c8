package raftnode_test

import (
	"crypto/tls"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
)

func TestAMemberRefusesPeersWithAnotherHistory(t *testing.T) {
	c := newCluster(t, 1)
	m := c.members[0]
	c.end(m.Name)
	c.history = "200"
	c.start(m, nil)
	peer := c.config(c.member("c2"), nil).Certs
	for history, accepted := range map[string]bool{"200.history.holdfast.invalid": true, "": true, "100.history.holdfast.invalid": false} {
		config := peer.Client(pki.Raft, pki.Coordinator, "")
		config.ServerName = history
		conn, err := tls.Dial("tcp", m.Address, config)
		if err != nil {
			t.Fatal(err)
		}
		wait := time.Minute
		if accepted { // an accepted connection stays silent
			wait = 200 * time.Millisecond
		}
		if err = conn.SetReadDeadline(time.Now().Add(wait)); err == nil {
			_, err = conn.Read(make([]byte, 1))
		}
		if errors.Is(err, os.ErrDeadlineExceeded) != accepted {
			t.Errorf("history %q: %v", history, err)
		}
		conn.Close()
	}
}

func TestMembersWithTheSameHistoryElectALeader(t *testing.T) {
	c := newCluster(t, 3)
	c.history = "200"
	for _, m := range c.members {
		c.end(m.Name)
		c.start(m, nil)
	}
	c.write("after")
	c.all("after")
}
