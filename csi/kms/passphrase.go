package kms

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha512"
	"encoding/base64"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// passphrase wraps keys with AES-256-GCM, using a key derived from a passphrase. A wrapped key is the base64 encoding of a version byte, a
// 16-byte salt, a 12-byte nonce, and the ciphertext with its tag.
type passphrase struct{ value storage.Secret }

const (
	wrapVersion = 1
	saltSize    = 16
	// iterations is the iteration count for PBKDF2-HMAC-SHA512 that OWASP's Password Storage Cheat Sheet recommends (2023).
	iterations = 210_000
)

// purpose is the associated data of each wrapped key, so that a ciphertext cannot be used for anything else.
var purpose = []byte("holdfast volume key")

func (p passphrase) cipher(salt []byte) (cipher.AEAD, error) {
	key, err := pbkdf2.Key(sha512.New, p.value.Reveal(), salt, iterations, 32)
	if err != nil {
		return nil, fmt.Errorf("derive a key: %w", err)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("create a cipher: %w", err)
	}
	return cipher.NewGCM(block)
}

// Wrap encrypts the key.
func (p passphrase) Wrap(_ context.Context, key storage.Secret) (string, error) {
	salt := make([]byte, saltSize)
	_, _ = rand.Read(salt) // crypto/rand never returns an error; it exits the program
	aead, err := p.cipher(salt)
	if err != nil {
		return "", err
	}
	nonce := make([]byte, aead.NonceSize())
	_, _ = rand.Read(nonce)
	out := append(append([]byte{wrapVersion}, salt...), nonce...)
	return base64.StdEncoding.EncodeToString(aead.Seal(out, nonce, []byte(key.Reveal()), purpose)), nil
}

// Unwrap decrypts the key.
func (p passphrase) Unwrap(_ context.Context, wrapped string) (storage.Secret, error) {
	data, err := base64.StdEncoding.DecodeString(wrapped)
	if err != nil || len(data) < 1+saltSize {
		return storage.Secret{}, fault.New(fault.Precondition, "the wrapped key is damaged")
	}
	if data[0] != wrapVersion {
		return storage.Secret{}, fault.New(fault.Precondition,
			"the volume's wrapped key has format version %d, but this Holdfast supports version %d",
			data[0], wrapVersion)
	}
	salt, rest := data[1:1+saltSize], data[1+saltSize:]
	aead, err := p.cipher(salt)
	if err != nil {
		return storage.Secret{}, err
	}
	if len(rest) < aead.NonceSize() {
		return storage.Secret{}, fault.New(fault.Precondition, "the wrapped key is damaged")
	}
	key, err := aead.Open(nil, rest[:aead.NonceSize()], rest[aead.NonceSize():], purpose)
	if err != nil {
		return storage.Secret{}, fault.New(fault.Denied, "the passphrase does not decrypt the volume's wrapped key")
	}
	return storage.NewSecret(string(key)), nil
}
