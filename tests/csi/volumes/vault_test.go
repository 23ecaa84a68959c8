package volumes

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/hashicorp/vault/api"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/tests/harness/checkout"
	"github.com/holdfast-storage/holdfast/tests/harness/port"
)

// policy is the Vault policy that docs/reference/csi.md specifies for Holdfast.
const policy = `
path "transit/encrypt/holdfast" { capabilities = ["update"] }
path "transit/decrypt/holdfast" { capabilities = ["update"] }`

// serverSettings takes the address, and the file with the certificate and its key.
const serverSettings = `
storage "inmem" {}
listener "tcp" {
  address       = %q
  tls_cert_file = %[2]q
  tls_key_file  = %[2]q
}
disable_mlock = true
log_level     = "error"`

// vault is a real Vault server that is dedicated to one test. It is unsealed and has the transit key "holdfast".
type vault struct {
	*api.Client
	byToken, byAccount map[string]string // entries of a KMS config
	stop               func()
}

func startVault(t *testing.T) *vault {
	t.Helper()
	dir := t.TempDir()
	address, ca := port.Free(t), writeCertificate(t, dir)
	settings := filepath.Join(dir, "vault.hcl")
	must(t, os.WriteFile(settings, fmt.Appendf(nil, serverSettings, address, ca), 0o600))
	program, err := command.System{}.Run(t.Context(), command.Cmd{Name: checkout.Path("tests/harness/vault/install.sh")})
	must(t, err)
	cmd := exec.Command(strings.TrimSpace(string(program.Stdout)), "server", "-config", settings)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, cmd.Start())
	v := &vault{stop: func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }}
	t.Cleanup(v.stop)

	config := api.DefaultConfig()
	config.Address = "https://" + address
	must(t, config.ConfigureTLS(&api.TLSConfig{CACert: ca}))
	v.Client, err = api.NewClient(config)
	must(t, err)
	v.unseal(t)
	v.do(t, "sys/mounts/transit", map[string]any{"type": "transit"})
	v.do(t, "transit/keys/holdfast", nil)
	v.do(t, "sys/policies/acl/holdfast", map[string]any{"policy": policy})
	base := map[string]string{"type": "vault", "address": config.Address, "caFile": ca, "key": "holdfast"}
	v.byToken = with(base, "tokenFile", v.token(t, dir))
	v.byAccount = with(with(with(base, "role", "csi"), "authMount", "jwt"), "jwtFile", v.account(t, dir))
	return v
}

// writeCertificate writes a self-signed certificate for 127.0.0.1 and its key into one file.
func writeCertificate(t *testing.T, dir string) string {
	t.Helper()
	server := httptest.NewTLSServer(nil)
	server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	must(t, err)
	path := filepath.Join(dir, "vault.pem")
	must(t, os.WriteFile(path, slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	), 0o600))
	return path
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// do writes to a path of Vault's API.
func (v *vault) do(t *testing.T, path string, data map[string]any) *api.Secret {
	t.Helper()
	secret, err := v.Logical().WriteWithContext(t.Context(), path, data)
	must(t, err)
	return secret
}

func (v *vault) unseal(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, wait.Until(ctx, 100*time.Millisecond, func() (bool, error) {
		_, err := v.Sys().InitStatusWithContext(ctx)
		return err == nil, nil
	}))
	created, err := v.Sys().InitWithContext(t.Context(), &api.InitRequest{SecretShares: 1, SecretThreshold: 1})
	must(t, err)
	_, err = v.Sys().UnsealWithContext(t.Context(), created.Keys[0])
	must(t, err)
	v.SetToken(created.RootToken)
}

// token writes a token with the policy to a file.
func (v *vault) token(t *testing.T, dir string) string {
	t.Helper()
	path := filepath.Join(dir, "token")
	token := v.do(t, "auth/token/create", map[string]any{"policies": []string{"holdfast"}, "no_default_policy": true})
	must(t, os.WriteFile(path, []byte(token.Auth.ClientToken+"\n"), 0o600))
	return path
}

// account writes a service account token for which Vault has a role.
func (v *vault) account(t *testing.T, dir string) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	must(t, err)
	v.do(t, "sys/auth/jwt", map[string]any{"type": "jwt"})
	v.do(t, "auth/jwt/config", map[string]any{
		"jwt_validation_pubkeys": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})),
	})
	const subject = "system:serviceaccount:holdfast-system:holdfast-csi-rbd"
	v.do(t, "auth/jwt/role/csi", map[string]any{
		"role_type": "jwt", "user_claim": "sub", "bound_subject": subject, "bound_audiences": []string{"vault"},
		"token_policies": []string{"holdfast"},
	})
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	must(t, err)
	claims := jwt.Claims{
		Subject: subject, Audience: jwt.Audience{"vault"}, NotBefore: jwt.NewNumericDate(time.Now()),
		Expiry: jwt.NewNumericDate(time.Now().Add(time.Hour)),
	}
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	must(t, err)
	path := filepath.Join(dir, "service-account")
	must(t, os.WriteFile(path, []byte(token), 0o600))
	return path
}
