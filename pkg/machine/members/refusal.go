package members

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// A machine that refuses this one, or whose certificate this one refuses, has responded. It is not down, and may be running the cluster.

// verifyPeer wraps the check of the certificate's chain.
func (s *Member) verifyPeer(m roster.Machine, verifyChain func(tls.ConnectionState) error) func(tls.ConnectionState) error {
	return func(c tls.ConnectionState) error {
		err, leaf := verifyChain(c), c.PeerCertificates[0]
		// A rotation replaces the machine's key together with the CA, which is named after the cluster.
		hasNewCA := errors.As(err, new(x509.UnknownAuthorityError)) && strings.HasSuffix(leaf.Issuer.CommonName, " "+s.FSID)
		if !m.HasKey(pki.KeyHashOf(leaf)) && !hasNewCA {
			return fault.New(fault.Denied, "another machine than %s responds at %s", m.Name, m.At(m.Ports.Supervisor))
		}
		return err
	}
}

// Refusal completes "machine NAME" with the reason why there is no contact although it responds. It is "" for a machine that is up or down.
func (p PeerState) Refusal() string {
	var invalid x509.CertificateInvalidError
	var alert *net.OpError
	switch {
	case p.IsUp():
		return ""
	case errors.As(p.Err, new(x509.UnknownAuthorityError)):
		return "responds, but has another CA: the cluster's keys were replaced"
	case errors.As(p.Err, &invalid) && invalid.Reason == x509.Expired:
		return "responds, but its certificate is not valid at this machine's time"
	case errors.As(p.Err, &alert) && alert.Op == "remote error":
		return "responds, but refuses this machine's certificate"
	case errors.Is(p.Err, fault.Denied) && !errors.Is(p.Err, jsonrpc.ErrNoResponse):
		return "responds, but does not know this machine"
	}
	return ""
}

// RefusalAdvice is the next step after a Refusal.
const RefusalAdvice = "run `holdfast nodes list` there. If this machine was removed, run `holdfast down --wipe --force` here, and " +
	"join it again; reinstall its system first if a thief had it. Otherwise check the clocks of both"

// CheckNoneRefuses returns an error if another member has refused the last contact.
func (s *Member) CheckNoneRefuses(ctx context.Context) error {
	for _, m := range s.Others() {
		if refusal := s.StateOf(ctx, m).Refusal(); refusal != "" {
			return fault.New(fault.Precondition, "machine %s %s. Next, %s", m.Name, refusal, RefusalAdvice)
		}
	}
	return nil
}
