package coordinator

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/raftnode"
)

// errNoCAKey returns the error for a member that does not have the CA's key.
func (s *Server) errNoCAKey() error {
	return fault.New(fault.Precondition, "coordinator %s does not have the CA key: start the coordinators with --ca, or create certificates "+
		"with `holdfast coordinator certificate`", s.members.Name())
}

// CreateToken creates a token with which an agent or coordinator gets its certificate.
func (s *Server) CreateToken(ctx context.Context, r *coordinatorv1.CreateTokenRequest) (*coordinatorv1.Token, error) {
	if err := s.log.Current(ctx); err != nil { // only the leader's CA key matters
		return nil, err
	}
	if s.CA == nil {
		return nil, s.errNoCAKey()
	}
	id := pki.Identity{Role: pki.Role(r.GetRole()), Name: r.GetName()}
	if id.Role != pki.Agent && id.Role != pki.Coordinator {
		return nil, fault.New(fault.Invalid, "tokens can only be issued for agents and coordinators, not for %s", id)
	}
	members, err := s.members.Members()
	if err != nil {
		return nil, err
	}
	var addresses []string
	for _, m := range members {
		addresses = append(addresses, m.Address)
	}
	token, err := pki.NewToken(addresses, s.certs.CAs(), id)
	if err != nil {
		return nil, err
	}
	token.Secret = storage.NewSecret(token.Secret.Reveal() + s.markOfCA())
	expires := s.now().Add(r.GetTtl().AsDuration()).UTC()
	if err := s.commit(ctx, "", &fsm.Admit{Hash: token.Hash(), Token: fsm.Token{Role: string(id.Role), Name: id.Name, Expires: expires}},
		nil); err != nil {
		return nil, err
	}
	text, err := token.Reveal()
	return &coordinatorv1.Token{Token: text, Expires: timestamppb.New(expires)}, err
}

// markOfCA ends the secret of a token, so that a new CA cancels all tokens. The stored hash covers it. Tokens of older versions have none.
func (s *Server) markOfCA() string { return fmt.Sprintf(".%.8x", sha256.Sum256(s.CA.Cert)) }

// Limits for clients without a certificate.
const (
	maxJoinRequestSize = 64 << 10        // in bytes
	joinTimeout        = 5 * time.Second // applies to both the request and the response
)

// Joining returns the server for clients that have a token but no certificate. Serve it on the connections of pki.Join, wrapped by Plain.
func (s *Server) Joining() *http.Server {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+coordinatorapi.JoinPath, func(w http.ResponseWriter, r *http.Request) {
		var q coordinatorapi.JoinRequest
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxJoinRequestSize)).Decode(&q)
		if err != nil {
			err = fault.New(fault.Invalid, "read join request: %w", err)
		}
		var response coordinatorapi.JoinAnswer
		if err == nil {
			ctx, cancel := context.WithTimeout(r.Context(), joinTimeout)
			defer cancel()
			response, err = s.join(ctx, q)
		}
		var not *raftnode.NotLeader
		code := http.StatusOK
		switch {
		case errors.As(err, &not):
			code, response.Leader = http.StatusMisdirectedRequest, not.Leader.Address
		case errors.Is(err, fault.Unavailable), errors.Is(err, fault.Exhausted):
			code = http.StatusServiceUnavailable
		case err != nil:
			code = http.StatusForbidden
			s.logger.Warn("join refused", "from", r.RemoteAddr, logging.KeyError, err)
		}
		if err != nil {
			response.Error = err.Error()
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		_ = json.NewEncoder(w).Encode(response) // fails only if the client has disconnected
	})
	return &http.Server{
		Handler: mux, ReadTimeout: joinTimeout, WriteTimeout: 2 * joinTimeout, IdleTimeout: time.Second, MaxHeaderBytes: maxJoinRequestSize,
	}
}

// Plain limits the number of connections and hides their TLS type from net/http, which would reject an unknown ALPN protocol.
func Plain(l net.Listener) net.Listener { return pki.Plain(l) }

// join redeems a token and signs a certificate. A request without a valid secret adds nothing to the raft log, not even a barrier entry.
func (s *Server) join(ctx context.Context, q coordinatorapi.JoinRequest) (a coordinatorapi.JoinAnswer, err error) {
	hash, known := pki.HashOf(storage.NewSecret(q.Secret)), false
	s.log.View(func(state *fsm.State) { _, known = state.Tokens[hash] })
	_, leads := s.log.Leads()
	switch {
	case !leads:
		return a, &raftnode.NotLeader{Leader: s.members.Leader()}
	case !known:
		return a, fault.New(fault.Denied, "the join token is unknown or has expired: create a new one")
	case s.CA != nil && strings.Contains(q.Secret, ".") && !strings.HasSuffix(q.Secret, s.markOfCA()):
		return a, fault.New(fault.Denied, "the cluster's CA was replaced after this join token was created: create a new one")
	}
	if err := s.limits.allow("the number of join requests", s.now()); err != nil {
		return a, err
	}
	if err := s.log.Current(ctx); err != nil {
		return a, err
	}
	if s.CA == nil {
		return a, s.errNoCAKey()
	}
	id := pki.Identity{Role: pki.Role(q.Role), Name: q.Name}
	cert, err := s.CA.SignRequest(id, q.Request, s.now())
	if err != nil {
		return a, err
	}
	key, err := pki.KeyHash(q.Request)
	if err != nil {
		return a, err
	}
	join := &fsm.Join{Hash: hash, Role: q.Role, Name: q.Name, Key: key}
	response, err := s.log.Apply(ctx, fsm.NewCommand(id.String(), "", s.now(), join))
	if err == nil {
		err = response.Err()
	}
	if err != nil {
		return a, err
	}
	s.logger.Info("join accepted", "who", id.String())
	return coordinatorapi.JoinAnswer{Certificate: cert, CA: s.certs.CAs()}, nil
}
