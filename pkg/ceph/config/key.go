package config

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// KeyType is a type of cephx keys.
type KeyType uint16

// The key types (include/ceph_fs.h, auth/Crypto.cc). AES256K needs Ceph 19.2.6, 20.2.4 or Linux 7.0.
const (
	AES     KeyType = 1 // AES-128 without an integrity check: CVE-2025-30156
	AES256K KeyType = 2 // AES-256 with an integrity check, as in Kerberos (RFC 8009)
)

// String returns the type's name in Ceph's commands.
func (t KeyType) String() string {
	switch t {
	case AES:
		return "aes"
	case AES256K:
		return "aes256k"
	default:
		return fmt.Sprintf("type %d", uint16(t))
	}
}

// ParseKeyType is the inverse of String.
func ParseKeyType(name string) (KeyType, error) {
	for _, t := range []KeyType{AES, AES256K} {
		if t.String() == name {
			return t, nil
		}
	}
	return 0, fault.New(fault.Invalid, "%q is not a type of keys: use %s or %s", name, AES, AES256K)
}

// size returns the length in bytes of the type's secrets, or 0 for an unknown type.
func (t KeyType) size() int { return map[KeyType]int{AES: 16, AES256K: 32}[t] }

// KeyType returns the type of the keys that a new cluster of this version uses.
func (v Version) KeyType() KeyType {
	if v.Compare(Version{19, 2, 6}) < 0 || v.Major == 20 && v.Compare(Version{20, 2, 4}) < 0 {
		return AES
	}
	return AES256K
}

// KeyType returns the entity's CephX key type in a new cluster of Ceph version v. The CSI node plugin's key is always AES, because the
// plugin passes it to the kernel's Ceph client, and few kernels support a newer type.
func (e Entity) KeyType(v Version) KeyType {
	if e.Name == Node {
		return AES
	}
	return v.KeyType()
}

// PreferredKey returns a running cluster's preferred key type from the response to "mon dump". Monitors that only know AES do not report
// one.
func PreferredKey(monDump []byte) (KeyType, error) {
	var response struct {
		Preferred struct {
			Name  string  `json:"name"`
			Value KeyType `json:"value"`
		} `json:"auth_preferred_cipher"`
	}
	if err := json.Unmarshal(monDump, &response); err != nil {
		return 0, fmt.Errorf("read the preferred key type from the monitor map: %w", err)
	}
	t := response.Preferred.Value
	switch {
	case t == 0:
		return AES, nil
	case t.size() == 0:
		return 0, fault.New(fault.Precondition, "the cluster requires new keys of type %s, which this version of Holdfast does not support: "+
			"select another type with `ceph mon set auth_preferred_cipher %s`", response.Preferred.Name, AES256K)
	default:
		return t, nil
	}
}

// keyHeaderSize is the number of bytes before the secret: u16 type, utime_t created (u32 seconds, u32 nanoseconds), u16 length.
const keyHeaderSize = 12

// NewKey makes a cephx key as ceph-authtool --gen-key does: base64 of CryptoKey::encode (auth/Crypto.cc), all little-endian.
// random must be cryptographically strong.
func NewKey(random io.Reader, created time.Time, t KeyType) (storage.Secret, error) {
	raw := make([]byte, keyHeaderSize+t.size())
	binary.LittleEndian.PutUint16(raw[0:], uint16(t))
	binary.LittleEndian.PutUint32(raw[2:], uint32(created.Unix()))
	binary.LittleEndian.PutUint32(raw[6:], uint32(created.Nanosecond()))
	binary.LittleEndian.PutUint16(raw[10:], uint16(t.size()))
	if _, err := io.ReadFull(random, raw[keyHeaderSize:]); err != nil {
		return storage.Secret{}, fmt.Errorf("read random bytes of a key: %w", err)
	}
	return storage.NewSecret(base64.StdEncoding.EncodeToString(raw)), nil
}

// KeyCreated returns the time that is encoded in a cephx key.
func KeyCreated(text string) (time.Time, error) {
	if err := CheckKey(text); err != nil {
		return time.Time{}, err
	}
	raw, _ := base64.StdEncoding.DecodeString(text)
	return time.Unix(int64(binary.LittleEndian.Uint32(raw[2:])), 0), nil
}

// TypeOfKey returns the type of a cephx key, or fault.Invalid if text is not one. Errors never quote the text.
func TypeOfKey(text string) (KeyType, error) {
	raw, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return 0, fault.New(fault.Invalid, "the key is not base64")
	}
	if len(raw) < keyHeaderSize {
		return 0, fault.New(fault.Invalid, "the key is too short for a cephx key")
	}
	t := KeyType(binary.LittleEndian.Uint16(raw))
	if t.size() == 0 {
		return 0, fault.New(fault.Invalid, "the key is not a cephx key of a known type (%s, %s)", AES, AES256K)
	}
	if int(binary.LittleEndian.Uint16(raw[10:])) != t.size() || len(raw) != keyHeaderSize+t.size() {
		return 0, fault.New(fault.Invalid, "the key is not a cephx key of %d bytes", t.size())
	}
	return t, nil
}

// CheckKey returns an error if text is not a cephx key. The error never quotes the text.
func CheckKey(text string) error {
	_, err := TypeOfKey(text)
	return err
}
