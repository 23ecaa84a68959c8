package acme

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/crypto/acme"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// logIn returns a client with an account at the CA. It creates the account the first time.
func (r Request) logIn(ctx context.Context) (*acme.Client, error) {
	web, err := r.Settings.httpClient()
	if err != nil {
		return nil, err
	}
	client := &acme.Client{DirectoryURL: r.Settings.Directory, HTTPClient: web, UserAgent: "holdfast", RetryBackoff: backoff}
	directory, err := client.Discover(ctx)
	if err != nil {
		return nil, fault.New(fault.Unavailable, "read the ACME directory %s: %w; check --acme-directory, and --acme-ca for a private CA",
			r.Settings.Directory, err)
	}
	if client.Key, err = r.accountKey(); err != nil {
		return nil, err
	}
	var contact []string
	if r.Settings.Email != "" {
		contact = []string{"mailto:" + r.Settings.Email}
	}
	if _, err := client.GetReg(ctx, ""); !errors.Is(err, acme.ErrNoAccount) {
		return client, wrapCAError("log in", err)
	}
	if directory.ExternalAccountRequired {
		return nil, fault.New(fault.Unsupported, "the CA at %s requires external account binding, which Holdfast does not support: obtain the "+
			"certificate with certbot, and install it with `holdfast ui certificate --cert FILE --key FILE`", r.Settings.Directory)
	}
	if directory.Terms != "" {
		if err := r.Agree(directory.Terms); err != nil {
			return nil, err
		}
	}
	_, err = client.Register(ctx, &acme.Account{Contact: contact}, acme.AcceptTOS)
	return client, wrapCAError("create an account", err)
}

// backoff limits the library's retries, which otherwise continue until the context ends. A rate limit lasts hours, so it is not retried.
func backoff(attempt int, _ *http.Request, response *http.Response) time.Duration {
	if attempt > 6 || response != nil && response.StatusCode == http.StatusTooManyRequests {
		return 0
	}
	return 100 * time.Millisecond << attempt
}

// accountKey returns the key for this name and CA.
func (r Request) accountKey() (*ecdsa.PrivateKey, error) {
	sum := sha256.Sum256([]byte(r.Settings.Directory))
	path := filepath.Join(r.Dir, fmt.Sprintf("account-%x.key", sum[:6]))
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		if text, err = newKey(); err == nil {
			err = durable.WriteFile(path, text, 0o600)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("load the ACME account's key: %w", err)
	}
	key, err := parseKey(text)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%s is damaged: delete it to create a new account", path)
	}
	return key, nil
}

func newKey() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate a key: %w", err)
	}
	der, err := x509.MarshalECPrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), err
}

func parseKey(text []byte) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fault.New(fault.Invalid, "the key is not in PEM format")
	}
	return x509.ParseECPrivateKey(block.Bytes)
}

func wrapCAError(doing string, err error) error {
	var refusal *acme.Error
	switch {
	case err == nil:
		return nil
	case !errors.As(err, &refusal) || refusal.StatusCode >= http.StatusInternalServerError:
		return fault.New(fault.Unavailable, "%s at the CA: %w", doing, err)
	case refusal.StatusCode == http.StatusTooManyRequests:
		return fault.New(fault.Exhausted, "%s at the CA: %w; wait until its rate limit has passed", doing, err)
	}
	return fault.New(fault.Denied, "%s at the CA: %w", doing, err)
}
