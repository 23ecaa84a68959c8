package settingscopy

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
)

// key is a random text. A copy is one message of AES-256-GCM with a random nonce, bound to its cluster and to the version of this format.
type key string

const format = "holdfast-settings-1 "

func newKey() key { return key(rand.Text() + rand.Text()) }

// object returns the name of the key's copy. A cluster that was rescued without the key leaves that copy for a later export.
func (k key) object() string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte("name "+k))) }

func (k key) cipher() cipher.AEAD {
	sum := sha256.Sum256([]byte("key " + k))
	block, _ := aes.NewCipher(sum[:])              // the size is valid
	aead, _ := cipher.NewGCMWithRandomNonce(block) // and the block is AES
	return aead
}

func (k key) seal(content []byte, fsid string) []byte {
	return k.cipher().Seal(nil, nil, content, []byte(format+fsid)) //nolint:gosec // this cipher generates a random nonce itself
}

func (k key) open(sealed []byte, fsid string) ([]byte, error) {
	return k.cipher().Open(nil, nil, sealed, []byte(format+fsid))
}
