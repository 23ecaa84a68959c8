package coordinatorapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// JoinPath is where a client with a join token requests its certificate. The request is JSON over HTTP, on a connection that uses
// pki.Join.
const JoinPath = "/v1/join"

// JoinRequest requests a certificate.
type JoinRequest struct {
	Role    string `json:"role"`
	Name    string `json:"name"`
	Secret  string `json:"secret"`
	Request []byte `json:"request"` // a PKCS #10 request in DER form
}

// JoinAnswer contains the certificate or an error.
type JoinAnswer struct {
	Certificate []byte `json:"certificate,omitempty"` // in PEM form
	CA          []byte `json:"ca,omitempty"`          // all trusted CAs, in PEM form
	Leader      string `json:"leader,omitempty"`      // host:port of the member to retry with
	Error       string `json:"error,omitempty"`
}

// Join exchanges a token for a certificate for the given identity. It writes the certificate and the coordinators' addresses to dir, in the
// formats that pki.Open and Endpoints read. The private key is generated locally and never sent. Join can be interrupted at any point and
// repeated. It returns fault.Denied if the token is for another identity or is no longer valid.
func Join(ctx context.Context, token pki.Token, id pki.Identity, dir string) error {
	if token.For != id {
		return fault.New(fault.Denied, "the join token was issued for %s, not for %s", token.For, id)
	}
	key, request, err := pki.Request(dir)
	if err != nil {
		return err
	}
	body, err := json.Marshal(JoinRequest{string(token.For.Role), token.For.Name, token.Secret.Reveal(), request}) //nolint:gosec // the secret authenticates the request
	if err != nil {
		return fmt.Errorf("encode the join request: %w", err)
	}
	addresses := slices.Clone(token.Addresses)
	var last error
	for {
		for _, address := range addresses {
			response, code, err := requestJoin(ctx, token, address, body)
			switch {
			case err != nil:
				last = err
			case code == http.StatusOK:
				return saveJoinResponse(dir, addresses, response, key)
			case code == http.StatusForbidden:
				return fault.New(fault.Denied, "join as %s: %s", token.For, response.Error)
			default:
				last = fault.New(fault.Unavailable, "%s", response.Error)
				if response.Leader != "" && !slices.Contains(addresses, response.Leader) {
					addresses = append(addresses, response.Leader)
				}
			}
		}
		if !wait.For(ctx, retryInterval) {
			return fault.New(fault.Unavailable, "no coordinator accepted the join request of %s (%w): %w", token.For, last, ctx.Err())
		}
	}
}

// saveJoinResponse stores a response. The certificate is written last, because its presence means that the join is complete.
func saveJoinResponse(dir string, addresses []string, a JoinAnswer, key []byte) error {
	if err := pki.WriteSecret(filepath.Join(dir, EndpointsFile), EncodeEndpoints(addresses)); err != nil {
		return fmt.Errorf("store the coordinators' addresses: %w", err)
	}
	trusted, err := pki.Trust(dir, a.CA)
	if err != nil {
		return err
	}
	return pki.Write(dir, trusted, pki.Pair{Cert: a.Certificate, Key: key})
}

func requestJoin(ctx context.Context, token pki.Token, address string, body []byte) (reply JoinAnswer, code int, err error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	config, err := token.Client()
	if err != nil {
		return reply, 0, err
	}
	transport := &http.Transport{DialTLSContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&tls.Dialer{Config: config}).DialContext(ctx, network, address)
	}}
	defer transport.CloseIdleConnections()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+address+JoinPath, bytes.NewReader(body))
	if err != nil {
		return reply, 0, fmt.Errorf("coordinator at %q: %w", address, err)
	}
	response, err := (&http.Client{Transport: transport}).Do(r)
	if err != nil {
		return reply, 0, fmt.Errorf("send the join request: %w", err)
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&reply); err != nil {
		return reply, 0, fmt.Errorf("read the response from the coordinator at %s: %w", address, err)
	}
	return reply, response.StatusCode, nil
}
