package kms

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// vault wraps keys using HashiCorp Vault's transit engine. The transit key never leaves Vault. A config entry looks like this:
//
//	{"type": "vault", "address": "https://vault.example.org:8200", "key": "holdfast", "role": "holdfast"}
//
// The client logs in with its service account's token, or reads a token from a file that another process renews. It needs the policy
// "update" on MOUNT/encrypt/KEY (controllers) and on MOUNT/decrypt/KEY (controllers and nodes).
type vault struct {
	vaultEntry
	client  *api.Client
	loginAt atomic.Int64 // Unix time of the next login
}

type vaultEntry struct {
	Type      string `json:"type"`
	Address   string `json:"address"`
	CAFile    string `json:"caFile"`    // certificates to trust; empty means the system's
	Namespace string `json:"namespace"` // only for Vault Enterprise
	Mount     string `json:"mount"`     // mount path of the transit engine; defaults to "transit"
	Key       string `json:"key"`       // name of the key in the transit engine
	TokenFile string `json:"tokenFile"` // token file, read on each call; an alternative to Role
	Role      string `json:"role"`      // the role to log in as
	AuthMount string `json:"authMount"` // a kubernetes or jwt auth method; defaults to "kubernetes"
	JWTFile   string `json:"jwtFile"`   // login token file; defaults to the pod's service account token
}

const (
	serviceAccountToken = "/var/run/secrets/kubernetes.io/serviceaccount/token" //nolint:gosec // a path, not a credential
	// vaultTimeout covers one request, including its retries. CSI calls allow at least 30 s.
	vaultTimeout = 10 * time.Second
)

func parseVault(entry []byte) (source, error) {
	var e vaultEntry
	if err := decode(entry, &e); err != nil {
		return nil, err
	}
	e.Mount, e.AuthMount, e.JWTFile = cmp.Or(e.Mount, "transit"), cmp.Or(e.AuthMount, "kubernetes"), cmp.Or(e.JWTFile, serviceAccountToken)
	address, err := url.Parse(e.Address)
	switch {
	case err != nil || address.Host == "":
		return nil, fault.New(fault.Invalid, "address %q is not a URL like https://vault.example.org:8200", e.Address)
	case address.Scheme != "https" && address.Hostname() != "127.0.0.1" && address.Hostname() != "::1":
		return nil, fault.New(fault.Invalid, "address %q must use https: volume keys are not sent to another machine unencrypted", e.Address)
	case e.Key == "":
		return nil, fault.New(fault.Invalid, "the entry in kms.json does not specify a key of Vault's transit engine")
	case (e.TokenFile == "") == (e.Role == ""):
		return nil, fault.New(fault.Invalid, "the Vault entry in kms.json must set exactly one of tokenFile and role")
	}
	client, err := e.connect()
	if err != nil {
		return nil, fault.As(fault.Invalid, err)
	}
	return &vault{vaultEntry: e, client: client}, nil
}

// connect returns a client for the entry's address. It ignores the address and the certificates in VAULT_* environment variables.
func (e vaultEntry) connect() (*api.Client, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone() //nolint:forcetypeassert // DefaultTransport always has this type
	transport.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
	if e.CAFile != "" {
		data, err := userfile.ReadText(e.CAFile)
		if err != nil {
			return nil, fmt.Errorf("caFile: %w", err)
		}
		transport.TLSClientConfig.RootCAs = x509.NewCertPool()
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(data) {
			return nil, fmt.Errorf("caFile: %s contains no certificate", e.CAFile)
		}
	}
	config := api.DefaultConfig()
	config.Address, config.AgentAddress, config.Timeout = e.Address, "", vaultTimeout
	config.HttpClient.Transport = transport
	client, err := api.NewClient(config)
	if err == nil {
		client.SetNamespace(e.Namespace)
	}
	return client, err
}

func (v *vault) backends() ([]Backend, error) { return []Backend{v}, nil }

func (v *vault) lookFor() string {
	return fmt.Sprintf("Check that Vault can still decrypt with old versions of %s/keys/%s (min_decryption_version), or restore Vault from "+
		"a backup that contains those versions", v.Mount, v.Key)
}

// Wrap has Vault encrypt the key with the newest version of its transit key.
func (v *vault) Wrap(ctx context.Context, key storage.Secret) (string, error) {
	return v.transit(ctx, "encrypt", "plaintext", base64.StdEncoding.EncodeToString([]byte(key.Reveal())), "ciphertext")
}

// Unwrap has Vault decrypt the key.
func (v *vault) Unwrap(ctx context.Context, wrapped string) (storage.Secret, error) {
	text, err := v.transit(ctx, "decrypt", "ciphertext", wrapped, "plaintext")
	if err != nil {
		return storage.Secret{}, err
	}
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return storage.Secret{}, fault.New(fault.Unavailable, "the response from %s is not base64: check that this is a Vault server", v.Address)
	}
	return storage.NewSecret(string(key)), nil
}

// transit runs one operation of the transit engine, and returns one field of the response.
func (v *vault) transit(ctx context.Context, operation, field, value, response string) (string, error) {
	if err := v.authenticate(ctx); err != nil {
		return "", err
	}
	path, data := v.Mount+"/"+operation+"/"+v.Key, map[string]any{field: value}
	secret, err := v.client.Logical().WriteWithContext(ctx, path, data)
	if status(err) == http.StatusForbidden && v.Role != "" { // the token may have been revoked
		v.loginAt.Store(0)
		if err := v.authenticate(ctx); err != nil {
			return "", err
		}
		secret, err = v.client.Logical().WriteWithContext(ctx, path, data)
	}
	switch {
	case status(err) == http.StatusBadRequest && operation == "decrypt":
		return "", fault.As(fault.Denied, err)
	case status(err) == http.StatusForbidden:
		return "", fault.As(fault.Precondition,
			fmt.Errorf("request %s was rejected by Vault: the key does not exist, the policy lacks \"update\" on that path, "+
				"or the token has expired: %w", path, err))
	case err != nil:
		return "", v.explain(err, path)
	}
	text, ok := "", false
	if secret != nil {
		text, ok = secret.Data[response].(string)
	}
	if !ok {
		return "", fault.New(fault.Unavailable, "the response to %s at %s has no %s: check that this is a Vault server",
			path, v.Address, response)
	}
	return text, nil
}

// authenticate gives the client a valid token. Concurrent logins are harmless.
func (v *vault) authenticate(ctx context.Context) error {
	if v.TokenFile != "" {
		token, err := readSecret(v.TokenFile)
		v.client.SetToken(token)
		return err
	}
	if time.Now().Unix() < v.loginAt.Load() {
		return nil
	}
	jwt, err := readSecret(v.JWTFile)
	if err != nil {
		return err
	}
	path := "auth/" + v.AuthMount + "/login"
	secret, err := v.client.Logical().WriteWithContext(ctx, path, map[string]any{"role": v.Role, "jwt": jwt})
	if err != nil {
		return v.explain(err, path)
	}
	if secret == nil || secret.Auth == nil {
		return fault.New(fault.Unavailable, "%s at %s returned no token: check that this is a Vault server", path, v.Address)
	}
	v.client.SetToken(secret.Auth.ClientToken)
	v.loginAt.Store(time.Now().Unix() + int64(secret.Auth.LeaseDuration)/2)
	return nil
}

// status returns the HTTP status of an error response from Vault, or 0 for any other error.
func status(err error) int {
	if refusal, ok := errors.AsType[*api.ResponseError](err); ok {
		return refusal.StatusCode
	}
	return 0
}

// explain classifies an error from Vault or from the connection to it.
func (v *vault) explain(err error, path string) error {
	switch status(err) {
	case 0:
		return fault.As(fault.Unavailable, fmt.Errorf("send a request to Vault at %s: %w", v.Address, err))
	case http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed:
		return fault.As(fault.Precondition, fmt.Errorf("request %s was rejected by Vault: %w", path, err))
	}
	return fault.As(fault.Unavailable, fmt.Errorf("request %s failed in Vault (check whether Vault is sealed): %w", path, err))
}
