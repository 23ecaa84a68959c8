package raftnode

import (
	"crypto/tls"
	"net"
	"strings"
)

// Raft follows any leader whose term is not older, even one that is not in its configuration. A coordinator that a recovery has left behind
// could therefore overwrite the recovered log. Members announce their history as the TLS server name, which older versions neither send nor
// read.

const historySuffix = ".history.holdfast.invalid"

func announceHistory(config *tls.Config, history string) *tls.Config {
	if history != "" {
		config.ServerName = history + historySuffix
	}
	return config
}

// hasOtherHistory reports whether the peer of an accepted connection has announced a history other than this one.
func hasOtherHistory(c net.Conn, history string) bool {
	conn, ok := c.(*tls.Conn)
	if !ok || history == "" {
		return false
	}
	announced, ok := strings.CutSuffix(conn.ConnectionState().ServerName, historySuffix)
	return ok && announced != history
}
