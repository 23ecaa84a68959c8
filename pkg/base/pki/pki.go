// Package pki creates and verifies the certificates that authenticate Holdfast's processes: one CA per cluster, one certificate per
// process. A certificate carries the role and name in a URI (holdfast://agent/n1), and the role as a host name (agent.holdfast), which
// other programs can verify. Invariant: a private key is written with mode 0600 and leaves the package only inside a tls.Certificate. Keys
// are ECDSA P-256. The package must not import the packages that use it.
package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/url"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Role determines a process's permissions.
type Role string

// The roles.
const (
	Coordinator Role = "coordinator"
	Agent       Role = "agent"
	Operator    Role = "operator" // the Kubernetes operator
	Admin       Role = "admin"    // a human administrator
	Viewer      Role = "viewer"   // a user or program with read-only access, such as Prometheus
	CSI         Role = "csi"      // the CSI services, which serve metrics and may not call any API
	UI          Role = "ui"       // the web page on Kubernetes, which may call only the operator
	Member      Role = "member"   // the supervisor of a machine in a cluster of several machines
	Share       Role = "share"    // the server of a Share on Kubernetes, which may not call any API
)

// Viewers lists the roles that may read cluster-wide data. Agents see only their own nodes.
func Viewers() []Role { return []Role{Viewer, Admin, Operator, Coordinator} }

// Host returns the host name in the role's certificates, for programs that do not understand roles.
func (r Role) Host() string { return string(r) + ".holdfast" }

// Identity is the subject of a certificate.
type Identity struct {
	Role Role
	Name string
}

// String formats the identity as it appears in logs and histories: "agent/n1".
func (i Identity) String() string { return string(i.Role) + "/" + i.Name }

func (i Identity) url() *url.URL {
	return &url.URL{Scheme: "holdfast", Host: string(i.Role), Path: "/" + i.Name}
}

// check refuses identities that would change when written to a certificate and read back.
func (i Identity) check() error {
	switch i.Role {
	case Coordinator, Agent, Operator, Admin, Viewer, CSI, UI, Member, Share:
	default:
		return fault.New(fault.Invalid, "unknown role %q", i.Role)
	}
	if i.Role == Agent && i.Name == string(Coordinator) { // such an agent would be confused with the coordinators
		return fault.New(fault.Invalid, "the name %q is reserved and cannot be used for a node", i.Name)
	}
	if i.Name == "" || len(i.Name) > 253 || strings.ContainsAny(i.Name, "/?#%\x00\n") {
		return fault.New(fault.Invalid, "%q is not a valid name for a certificate", i.Name)
	}
	return nil
}

// IdentityOf returns a certificate's identity, or fault.Denied if it has no valid one.
func IdentityOf(c *x509.Certificate) (Identity, error) {
	if len(c.URIs) != 1 || c.URIs[0].Scheme != "holdfast" {
		return Identity{}, fault.New(fault.Denied, "the certificate of %q contains no Holdfast identity (role and name) for this cluster",
			c.Subject.CommonName)
	}
	i := Identity{Role(c.URIs[0].Host), strings.TrimPrefix(c.URIs[0].Path, "/")}
	if err := i.check(); err != nil {
		return Identity{}, fault.As(fault.Denied, err)
	}
	return i, nil
}

// The lifetimes of certificates, and the tolerance for clock skew.
const (
	caLife  = 10 * 365 * 24 * time.Hour
	Life    = 90 * 24 * time.Hour // lifetime of a process's certificate
	backlog = time.Hour
	// Soon sets how long before its expiry a certificate should be renewed. A health check warns from then on.
	Soon = 14 * 24 * time.Hour
)

// Pair is a certificate with its private key, both PEM.
type Pair struct {
	Cert []byte
	Key  []byte
}

// NewCA creates a cluster's CA.
func NewCA(cluster string, now time.Time) (Pair, error) {
	serial, err := newSerial()
	if err != nil {
		return Pair{}, err
	}
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: "Holdfast CA of " + cluster}, NotBefore: now.Add(-backlog),
		NotAfter: now.Add(caLife),
		IsCA:     true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	key, err := newKey()
	if err != nil {
		return Pair{}, err
	}
	return pair(template, template, key, key)
}

// ViewerLife is the lifetime of a read-only certificate that a user copies to another machine, where nothing renews it.
const ViewerLife = 5 * 365 * 24 * time.Hour

// Issue creates a certificate for one identity, valid for both TLS clients and servers. The usual life is Life. No certificate
// outlasts its CA.
func (ca Pair) Issue(id Identity, now time.Time, life time.Duration) (Pair, error) {
	if err := id.check(); err != nil {
		return Pair{}, err
	}
	parent, signer, err := ca.parse()
	if err != nil {
		return Pair{}, err
	}
	template, err := templateOf(id, parent, now)
	if err != nil {
		return Pair{}, err
	}
	template.NotAfter = earlier(now.Add(life), parent.NotAfter)
	key, err := newKey()
	if err != nil {
		return Pair{}, err
	}
	return pair(template, parent, key, signer)
}

// SignRequest issues a certificate for an identity and the public key of a request (PKCS #10, DER). It ignores the rest of the request. It
// returns fault.Denied if the requester does not have the private key.
func (ca Pair) SignRequest(id Identity, request []byte, now time.Time) ([]byte, error) {
	if err := id.check(); err != nil {
		return nil, err
	}
	parent, signer, err := ca.parse()
	if err != nil {
		return nil, err
	}
	r, err := x509.ParseCertificateRequest(request)
	if err != nil {
		return nil, fault.New(fault.Invalid, "read certificate request: %w", err)
	}
	if err := r.CheckSignature(); err != nil {
		return nil, fault.New(fault.Denied, "certificate request: %w", err)
	}
	template, err := templateOf(id, parent, now)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, r.PublicKey, signer)
	if err != nil {
		return nil, fmt.Errorf("sign certificate of %s: %w", id, err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}

// templateOf returns the certificate template for an identity, valid for both TLS clients and servers.
func templateOf(id Identity, parent *x509.Certificate, now time.Time) (*x509.Certificate, error) {
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	return &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: id.String()}, URIs: []*url.URL{id.url()}, DNSNames: []string{id.Role.Host()},
		NotBefore: now.Add(-backlog), NotAfter: earlier(now.Add(Life), parent.NotAfter),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}, nil
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

func newKey() (*ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate a key: %w", err)
	}
	return key, nil
}

func newSerial() (*big.Int, error) {
	n, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, fmt.Errorf("create a serial number: %w", err)
	}
	return n, nil
}

// pair creates a certificate for key from the template. The certificate is issued by parent and signed with signer, the parent's key.
func pair(template, parent *x509.Certificate, key, signer *ecdsa.PrivateKey) (Pair, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		return Pair{}, fmt.Errorf("sign certificate of %s: %w", template.Subject.CommonName, err)
	}
	secret, err := encodeKey(key)
	return Pair{Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), Key: secret}, err
}

func encodeKey(key *ecdsa.PrivateKey) ([]byte, error) {
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), nil
}

func decodeKey(text []byte) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fault.New(fault.Invalid, "the key is not in PEM format")
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fault.New(fault.Invalid, "read key: %w", err)
	}
	private, ok := key.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fault.New(fault.Invalid, "the key is not an ECDSA key")
	}
	return private, nil
}

func (ca Pair) parse() (*x509.Certificate, *ecdsa.PrivateKey, error) {
	block, _ := pem.Decode(ca.Cert)
	if block == nil {
		return nil, nil, fault.New(fault.Invalid, "the CA's certificate is not in PEM format")
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, nil, fault.New(fault.Invalid, "parse the CA's certificate: %w", err)
	}
	signer, err := decodeKey(ca.Key)
	if err != nil {
		return nil, nil, fmt.Errorf("the CA: %w", err)
	}
	return cert, signer, nil
}
