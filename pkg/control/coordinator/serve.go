package coordinator

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"path"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/raftnode"
)

// defaultCallTimeout is the timeout of a call that has no deadline.
const defaultCallTimeout = 30 * time.Second

// maxMessageSize is the maximum size of a message, such as a plan for a node full of disks or a chunk of a backup.
const maxMessageSize = 16 << 20

// methodRoles lists the roles that may call each method. Methods that are not listed are for administrators and the operator.
var methodRoles = map[string][]pki.Role{
	"GetStatus":   {pki.Coordinator, pki.Agent, pki.Admin, pki.Operator},
	"ChangePlan":  {pki.Agent, pki.Admin, pki.Operator}, // ChangePlan restricts agents further
	"ProposePlan": {pki.Agent, pki.Admin, pki.Operator},
	"GetPlan":     {pki.Agent, pki.Admin, pki.Operator},
	"ListPlans":   {pki.Agent, pki.Admin, pki.Operator},
	"WatchPlans":  {pki.Agent, pki.Admin, pki.Operator},
	"ReportNode":  {pki.Agent},
	"SetSubject":  {pki.Agent, pki.Admin, pki.Operator},
	"TakeWork":    {pki.Agent},
	"ReportStep":  {pki.Agent},
	"PutReport":   {pki.Agent},

	"ListPolicies":  {pki.Agent, pki.Admin, pki.Operator}, // with ListPools, to predict an expansion
	"ListPools":     {pki.Agent, pki.Admin, pki.Operator},
	"GetLogVersion": {pki.Coordinator, pki.Admin, pki.Operator},
}

var userRoles = []pki.Role{pki.Admin, pki.Operator}

// GRPC creates the gRPC server for the connections of a pki.Listener.
func (s *Server) GRPC() *grpc.Server {
	g := grpc.NewServer(
		grpc.Creds(identityCredentials{}), grpc.MaxRecvMsgSize(maxMessageSize), grpc.MaxSendMsgSize(maxMessageSize),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: coordinatorapi.Ping / 2}),
		grpc.UnaryInterceptor(s.unary), grpc.StreamInterceptor(s.stream),
	)
	coordinatorv1.RegisterCoordinatorServer(g, s)
	coordinatorv1.RegisterNodeReportsServer(g, &reportServer{server: s})
	coordinatorv1.RegisterRostersServer(g, &rosterServer{server: s})
	return g
}

// identityCredentials passes the peer's identity to gRPC. A pki.Listener has already done the TLS handshake.
type identityCredentials struct{}

// ServerHandshake reads the identity. It sends and receives nothing.
func (identityCredentials) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	t, ok := c.(*tls.Conn)
	if !ok {
		return nil, nil, fault.New(fault.Denied, "the connection does not use TLS")
	}
	return c, credentials.TLSInfo{
		State: t.ConnectionState(), CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
	}, nil
}

// ClientHandshake is not used on a server.
func (identityCredentials) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, fault.New(fault.Unsupported, "server credentials cannot be used by a client")
}

// Info names the protocol.
func (identityCredentials) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

// Clone returns the receiver, which has no state.
func (a identityCredentials) Clone() credentials.TransportCredentials { return a }

// OverrideServerName is not used on a server.
func (identityCredentials) OverrideServerName(string) error { return nil }

type callerKey struct{}

// caller returns the identity of the client.
func caller(ctx context.Context) pki.Identity {
	id, _ := ctx.Value(callerKey{}).(pki.Identity)
	return id
}

// peerCertificate returns the client's certificate.
func peerCertificate(ctx context.Context) (*x509.Certificate, error) {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil, fault.New(fault.Denied, "the caller is unknown")
	}
	info, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok || len(info.State.PeerCertificates) == 0 {
		return nil, fault.New(fault.Denied, "the caller presented no certificate")
	}
	return info.State.PeerCertificates[0], nil
}

// authorize authenticates and authorizes a call, and applies the rate limit.
func (s *Server) authorize(ctx context.Context, method string) (context.Context, error) {
	certificate, err := peerCertificate(ctx)
	if err != nil {
		return nil, err
	}
	id, err := pki.IdentityOf(certificate)
	if err != nil {
		return nil, err
	}
	if err := s.checkNotRevoked(id.String(), pki.KeyHashOf(certificate)); err != nil {
		return nil, err
	}
	allowed := methodRoles[method]
	if allowed == nil {
		allowed = userRoles
	}
	if !slices.Contains(allowed, id.Role) {
		return nil, fault.New(fault.Denied, "%s may not call %s", id, method)
	}
	if id.Role == pki.Agent {
		if err := s.admitAgent(ctx, id.Name); err != nil {
			return nil, err
		}
	}
	if err := s.limits.allow(id.String(), s.now()); err != nil {
		return nil, err
	}
	return context.WithValue(ctx, callerKey{}, id), nil
}

func (s *Server) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	method := path.Base(info.FullMethod)
	ctx, err := s.authorize(ctx, method)
	if err != nil {
		return nil, fault.Status(err)
	}
	if _, has := ctx.Deadline(); !has {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultCallTimeout)
		defer cancel()
	}
	start := s.now()
	response, err := s.callWithRecover(ctx, method, request, next)
	s.audit(ctx, method, start, err)
	return response, s.toStatusError(err, func(md metadata.MD) { _ = grpc.SetTrailer(ctx, md) })
}

// callerStream is a stream whose context has the caller's identity.
type callerStream struct {
	grpc.ServerStream

	ctx    context.Context //nolint:containedctx // grpc.ServerStream must return a context
	server *Server
}

// SendMsg sends a message, unless the caller's key was revoked after the call started.
func (c callerStream) SendMsg(m any) error {
	certificate, err := peerCertificate(c.ctx)
	if err != nil {
		return err
	}
	if err := c.server.checkNotRevoked(caller(c.ctx).String(), pki.KeyHashOf(certificate)); err != nil {
		return err
	}
	return c.ServerStream.SendMsg(m)
}

// Context returns the call's context.
func (c callerStream) Context() context.Context { return c.ctx }

func (s *Server) stream(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	method := path.Base(info.FullMethod)
	ctx, err := s.authorize(stream.Context(), method)
	if err != nil {
		return fault.Status(err)
	}
	start := s.now()
	err = next(service, callerStream{stream, ctx, s})
	s.audit(ctx, method, start, err)
	return s.toStatusError(err, stream.SetTrailer)
}

// toStatusError converts an error to a gRPC status, and puts the leader's address into the trailer.
func (s *Server) toStatusError(err error, trailer func(metadata.MD)) error {
	var not *raftnode.NotLeader
	if errors.As(err, &not) && not.Leader.Address != "" {
		trailer(metadata.Pairs(coordinatorapi.LeaderTrailer, not.Leader.Address))
	}
	return fault.Status(err)
}

// unloggedMethods lists the calls that are not logged, because they change nothing or are too frequent.
var unloggedMethods = []string{
	"GetStatus", "GetPlan", "ListPlans", "WatchPlans", "GetThrottle", "ListPolicies", "ListPools", "ExplainPool", "ListHistory", "ListNodes",
	"ReportNode", "ReportStep", "PutReport", "ListReports", "GetRoster", "GetLogVersion", "RaiseVersion",
}

// audit logs a call and its caller.
func (s *Server) audit(ctx context.Context, method string, start time.Time, err error) {
	log := s.logger.With(logging.KeyMethod, method, "who", caller(ctx).String(), logging.KeyTook, s.now().Sub(start).Round(time.Millisecond))
	switch {
	case err != nil && errors.Is(err, fault.Unavailable):
		log.Debug("call failed: unavailable", logging.KeyError, err)
	case err != nil:
		log.Warn("call refused", logging.KeyError, err)
	case !slices.Contains(unloggedMethods, method):
		log.Info("call succeeded")
	}
}
