// Package s3 manages users and buckets through the admin API of a Ceph object gateway, and reads and writes objects.
package s3

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/ceph/go-ceph/rgw/admin"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Access is a gateway's address, and the credentials for it.
type Access struct {
	Endpoint string // https://s3.example.org:7480
	Address  string // HOST:PORT to dial; defaults to Endpoint's host and port
	CA       []byte // in PEM format; defaults to the system's CAs
	Key      Key
	Remote   string // the URL for clients on other machines; defaults to Endpoint
}

// S3 clients need this setting in their environment. Without it, current AWS SDKs append a checksum to every upload over TLS, and older
// gateways reject such uploads with MissingContentLength.
const (
	ChecksumVariable = "AWS_REQUEST_CHECKSUM_CALCULATION"
	ChecksumValue    = "when_required"
)

// Key is a user's S3 access key and secret key.
type Key struct {
	ID     string
	Secret storage.Secret
}

// Sign signs an S3 request. The body parameter is the SHA-256 hash of the request's body.
func (k Key) Sign(request *http.Request, body [sha256.Size]byte) error {
	return k.sign(request, hex.EncodeToString(body[:]))
}

func (k Key) sign(request *http.Request, sum string) error {
	request.Header.Set("X-Amz-Content-Sha256", sum)
	as := aws.Credentials{AccessKeyID: k.ID, SecretAccessKey: k.Secret.Reveal()}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })      // S3 signs the path as it is sent
	return signer.SignHTTP(request.Context(), as, request, sum, "s3", "us-east-1", time.Now()) //nolint:wrapcheck // the caller adds context
}

// accessFile returns the path of the file that stores the Access of the gateway's admin user.
func accessFile(dir string) string { return filepath.Join(dir, "keys", "s3-admin.json") }

type storedAccess struct {
	Endpoint string `json:"endpoint"`
	Address  string `json:"address,omitempty"`
	CA       []byte `json:"ca,omitempty"`
	Remote   string `json:"remote,omitempty"`
	storedKey
}

// Save stores the admin user's access in the cluster's directory, with mode 0600.
func (a Access) Save(dir string) error {
	text, err := json.Marshal(storedAccess{a.Endpoint, a.Address, a.CA, a.Remote, storedKey{a.Key.ID, a.Key.Secret.Reveal()}})
	if err != nil {
		return fmt.Errorf("encode the S3 gateway's access settings: %w", err)
	}
	return durable.WriteFile(accessFile(dir), append(text, '\n'), 0o600)
}

// Forget deletes the file that Save wrote, if it exists.
func Forget(dir string) error { return durable.Remove(accessFile(dir)) }

// Load reads the file that Save wrote. It returns fault.NotFound if the cluster has no gateway.
func Load(dir string) (Access, error) {
	text, err := os.ReadFile(accessFile(dir))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Access{}, fault.New(fault.NotFound, "the cluster in %s has no S3 gateway: `holdfast up --data-dir %s --s3` starts one",
			dir, shell.Quote(dir))
	case errors.Is(err, fs.ErrPermission):
		return Access{}, fault.New(fault.Denied, "only the owner of %s can manage its buckets: run the command as root", dir)
	case err != nil:
		return Access{}, fmt.Errorf("read the S3 gateway's access settings: %w", err)
	}
	var s storedAccess
	if err := json.Unmarshal(text, &s); err != nil {
		return Access{}, fault.New(fault.Invalid, "%s is damaged: `holdfast up --data-dir %s --s3` rewrites it",
			accessFile(dir), shell.Quote(dir))
	}
	return Access{s.Endpoint, s.Address, s.CA, s.key(), s.Remote}, nil
}

// Store is the object store behind a gateway.
type Store struct {
	access Access
	http   *http.Client
	api    *admin.API
	// versioning has that Setting of each bucket to which Client.Add has written.
	versioning sync.Map
}

const readTimeout = 30 * time.Second

// byMethod limits the wait for a stopped gateway. Only reads have the limit, because a deletion may take hours.
type byMethod struct{ reads, others *http.Transport }

func (t byMethod) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		return t.reads.RoundTrip(r)
	}
	return t.others.RoundTrip(r)
}

func (t byMethod) CloseIdleConnections() {
	t.reads.CloseIdleConnections()
	t.others.CloseIdleConnections()
}

// Open creates a client of a gateway.
func Open(a Access) (*Store, error) {
	dialer := &net.Dialer{Timeout: 5 * time.Second}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, network, cmp.Or(a.Address, address))
	}
	transport := &http.Transport{
		DialContext: dial, TLSHandshakeTimeout: 5 * time.Second, MaxIdleConnsPerHost: 16, IdleConnTimeout: 30 * time.Second,
		ExpectContinueTimeout: readTimeout,
		DisableCompression:    true, // it would unpack an object with Content-Encoding: gzip
	}
	if len(a.CA) > 0 {
		pool := x509.NewCertPool()
		if !pool.AppendCertsFromPEM(a.CA) {
			return nil, fault.New(fault.Invalid, "the CA of the gateway %s is not in PEM format", a.Endpoint)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	}
	reads := transport.Clone()
	reads.ResponseHeaderTimeout = readTimeout
	client := &http.Client{Transport: byMethod{reads, transport}}
	api, err := admin.New(a.Endpoint, a.Key.ID, a.Key.Secret.Reveal(), client)
	if err != nil {
		return nil, fault.New(fault.Invalid, "the S3 gateway's endpoint or credentials are incomplete: %w", err)
	}
	return &Store{access: a, http: client, api: api}, nil
}

// Endpoint returns the URL at which clients reach the gateway.
func (s *Store) Endpoint() string { return s.access.Endpoint }

// RemoteEndpoint returns the URL at which clients on other machines reach the gateway, unless it listens only on loopback.
func (s *Store) RemoteEndpoint() string { return cmp.Or(s.access.Remote, s.access.Endpoint) }

// Close closes idle connections.
func (s *Store) Close() { s.http.CloseIdleConnections() }

// gatewayErrors map the gateway's errors to classes and messages.
var gatewayErrors = []struct {
	reason, class error
	text          string
}{
	{admin.ErrNoSuchUser, fault.NotFound, "there is no such user"},
	{admin.ErrNoSuchBucket, fault.NotFound, "there is no such bucket"},
	{admin.ErrNoSuchKey, fault.NotFound, "there is no such key"},
	{admin.ErrUserExists, fault.Exists, "a user with that name already exists"},
	{admin.ErrKeyExists, fault.Exists, "another user has that key"},
	{admin.ErrEmailExists, fault.Exists, "another user has that email address"},
	{admin.ErrBucketNotEmpty, fault.Precondition, "the bucket is not empty"},
	{admin.ErrInvalidArgument, fault.Invalid, "the gateway rejects the arguments"},
	{admin.ErrAccessDenied, fault.Denied, "the gateway denied access"},
	{admin.ErrInvalidAccessKey, fault.Denied, "the S3 gateway does not recognize the administrator's key"},
	{admin.ErrSignatureDoesNotMatch, fault.Denied, "the S3 gateway rejects the administrator's key"},
}

// wrapError classifies an error of the gateway.
func (s *Store) wrapError(doing string, err error) error {
	var unreachable *url.Error
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &unreachable):
		return fault.New(fault.Unavailable, "%s: the gateway %s does not respond: %w", doing, s.access.Endpoint, unreachable.Err)
	case errors.As(err, &syntax), errors.As(err, &kind): // the text of err has the whole response, which may contain keys
		return fault.New(fault.Unavailable, "%s: cannot parse the response of the gateway %s", doing, s.access.Endpoint)
	}
	for _, r := range gatewayErrors {
		if errors.Is(err, r.reason) { // the error's text has only a request ID, which does not help the user
			return fault.New(r.class, "%s: %s", doing, r.text)
		}
	}
	return fmt.Errorf("%s: %w", doing, err)
}
