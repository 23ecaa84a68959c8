// Command vault is an in-memory HashiCorp Vault for tests, with the unmodified core and API, the transit engine and JWT login. It prints
// its address and certificate as JSON, and exits when its standard input is closed.
package main

import (
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net/http/httptest"
	"os"

	"github.com/hashicorp/go-hclog"
	jwt "github.com/hashicorp/vault-plugin-auth-jwt"
	"github.com/hashicorp/vault/builtin/logical/transit"
	"github.com/hashicorp/vault/helper/testhelpers/corehelpers"
	"github.com/hashicorp/vault/http"
	"github.com/hashicorp/vault/sdk/logical"
	"github.com/hashicorp/vault/sdk/physical/inmem"
	"github.com/hashicorp/vault/vault"
)

func main() {
	logger := hclog.New(&hclog.LoggerOptions{Level: hclog.Error})
	store, err := inmem.NewInmem(nil, logger)
	if err != nil {
		log.Fatal(err)
	}
	core, err := vault.NewCore(&vault.CoreConfig{
		Physical: store, Logger: logger, DisableMlock: true,
		LogicalBackends:    map[string]logical.Factory{"transit": transit.Factory},
		CredentialBackends: map[string]logical.Factory{"jwt": jwt.Factory},
		BuiltinRegistry:    corehelpers.NewMockBuiltinRegistry(),
	})
	if err != nil {
		log.Fatal(err)
	}
	server := httptest.NewTLSServer(http.Handler.Handler(&vault.HandlerProperties{Core: core}))
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	_ = json.NewEncoder(os.Stdout).Encode(map[string]string{"address": server.URL, "certificate": string(certificate)})
	_, _ = io.Copy(io.Discard, os.Stdin)
}
