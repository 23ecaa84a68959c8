package roster

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"encoding/pem"
	"net/netip"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// Token invites one machine.
type Token struct {
	// Address is the supervisor of the machine that created the token.
	Address netip.AddrPort
	// CA is the start of the hash of the CA's public key. With it, the new machine recognises the cluster before it reveals the secret.
	CA     [half]byte
	Secret storage.Secret
}

const (
	tokenPrefix = "hf2-"
	half        = sha256.Size / 2
	checkBytes  = 2 // enough to notice a typing error
	portBytes   = 2
	// MaxToken limits the input from which a token is read.
	MaxToken = 8 << 10
)

// tokenEncoding has no letters that differ only in case, and no characters that end a word in a terminal.
func tokenEncoding() *base32.Encoding { return base32.StdEncoding.WithPadding(base32.NoPadding) }

// NewToken creates a token for the CA with this certificate.
func NewToken(address netip.AddrPort, ca []byte) (Token, error) {
	var secret [half]byte
	_, _ = rand.Read(secret[:]) // never fails
	hash, err := hashOfCA(ca)
	return Token{Address: address, CA: hash, Secret: storage.NewSecret(hex.EncodeToString(secret[:]))}, err
}

// hashOfCA accepts exactly one certificate, because everything in ca will be trusted.
func hashOfCA(ca []byte) (hash [half]byte, err error) {
	block, rest := pem.Decode(ca)
	if block == nil || len(bytes.TrimSpace(rest)) > 0 {
		return hash, fault.New(fault.Invalid, "the CA is not a single certificate in PEM format")
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return hash, fault.New(fault.Invalid, "parse the CA's certificate: %w", err)
	}
	sum := sha256.Sum256(cert.RawSubjectPublicKeyInfo)
	return [half]byte(sum[:half]), nil
}

// IsFor reports whether the token was created by the cluster with this CA certificate.
func (t Token) IsFor(ca []byte) bool {
	hash, err := hashOfCA(ca)
	return err == nil && hash == t.CA
}

// Reveal returns the token as text, including its secret.
func (t Token) Reveal() string {
	secret, _ := hex.DecodeString(t.Secret.Reveal()) // NewToken and ParseToken have encoded it
	data := slices.Concat(t.CA[:], secret, binary.BigEndian.AppendUint16(nil, t.Address.Port()), t.Address.Addr().AsSlice())
	sum := sha256.Sum256(data)
	return tokenPrefix + strings.ToLower(tokenEncoding().EncodeToString(append(data, sum[:checkBytes]...)))
}

// ParseToken reads the result of Reveal. It ignores case, and the white space and byte order mark that copying may add. Its errors do not
// quote the text.
func ParseToken(text string) (Token, error) {
	const origin = "`holdfast invite` prints a token that starts with " + tokenPrefix
	text = string(userfile.Text([]byte(strings.Join(strings.Fields(text), ""))))
	encoded, ok := strings.CutPrefix(strings.ToLower(text), tokenPrefix)
	switch {
	case text == "":
		return Token{}, fault.New(fault.Invalid, "no token was entered: %s", origin)
	case pki.IsToken(text):
		return Token{}, fault.New(fault.Invalid, "this is a token of `holdfast coordinator token create`, for `holdfastd --join`: %s", origin)
	case strings.HasPrefix(text, "{") && strings.Contains(text, `"token"`):
		return Token{}, fault.New(fault.Invalid, `this is JSON: enter only the value of its field "token"`)
	case strings.HasPrefix(text, "{"):
		return Token{}, fault.New(fault.Invalid, "this is a file, not a token. Import a client file with `holdfast client import`; %s", origin)
	case !ok:
		return Token{}, fault.New(fault.Invalid, "this is not a token: %s", origin)
	}
	damaged := fault.New(fault.Invalid, "the token is incomplete or has a typing error: copy it again")
	data, err := tokenEncoding().DecodeString(strings.ToUpper(encoded))
	if err != nil || len(data) < 2*half+portBytes+checkBytes {
		return Token{}, damaged
	}
	data, check := data[:len(data)-checkBytes], data[len(data)-checkBytes:]
	ip, ok := netip.AddrFromSlice(data[2*half+portBytes:])
	if sum := sha256.Sum256(data); !ok || !bytes.Equal(sum[:checkBytes], check) {
		return Token{}, damaged
	}
	return Token{
		Address: netip.AddrPortFrom(ip, binary.BigEndian.Uint16(data[2*half:])), CA: [half]byte(data[:half]),
		Secret: storage.NewSecret(hex.EncodeToString(data[half : 2*half])),
	}, nil
}
