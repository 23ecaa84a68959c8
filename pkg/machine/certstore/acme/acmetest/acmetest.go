// Package acmetest runs Debian's ACME test server and its DNS server, both only on 127.0.0.1.
package acmetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore/acme"
	"github.com/holdfast-storage/holdfast/tests/harness/port"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// Life is the lifetime of the certificates.
const Life = 90 * 24 * time.Hour

// CA is a running Pebble.
type CA struct {
	// Settings name the directory, the resolver and the name server, so that no request leaves the machine.
	Settings acme.Settings
	// DNSControl is the URL of the DNS server's management API.
	DNSControl string
}

// StartDNS runs only the DNS server, until the test ends.
func StartDNS(t *testing.T) CA {
	t.Helper()
	tier.NeedPrograms(t, "pebble")
	dns, control := port.Free(t), port.Free(t)
	start(t, []string{dns, control}, nil,
		"pebble-challtestsrv", "-dns01", dns, "-management", control, "-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv6=")
	return CA{Settings: acme.Settings{Resolver: dns, NameServers: []string{dns}}, DNSControl: "http://" + control}
}

// Start runs the servers until the test ends. If reusesProofs is set, an account proves each name only once; otherwise Pebble
// reuses proofs rarely, if at all.
func Start(t *testing.T, reusesProofs bool) CA {
	t.Helper()
	ca, dir, listen := StartDNS(t), t.TempDir(), port.Free(t)
	certFile, keyFile, configFile := filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"), filepath.Join(dir, "pebble.json")
	cert, key := pkitest.SelfSigned(t, "localhost", -time.Hour, time.Hour)
	config, err := json.Marshal(map[string]any{"pebble": map[string]any{
		"listenAddress": listen, "certificate": certFile, "privateKey": keyFile, "certificateValidityPeriod": int(Life.Seconds()),
	}})
	if err := errors.Join(err, os.WriteFile(certFile, cert, 0o600), os.WriteFile(keyFile, key, 0o600),
		os.WriteFile(configFile, config, 0o600)); err != nil {
		t.Fatal(err)
	}
	reuse := map[bool]string{true: "100", false: "0"}[reusesProofs]
	start(t, []string{listen}, []string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=" + reuse},
		"pebble", "-config", configFile, "-dnsserver", ca.Settings.Resolver)
	ca.Settings.Directory, ca.Settings.CAFile = "https://"+listen+"/dir", certFile
	return ca
}

func start(t *testing.T, addresses, env []string, name string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Env, cmd.SysProcAttr = env, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // killed by the context
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for _, address := range addresses {
		if err := wait.Until(ctx, 20*time.Millisecond, func() (bool, error) {
			conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
			return err == nil && conn.Close() == nil, nil
		}); err != nil {
			t.Fatalf("%s does not listen on %s: %v", name, address, err)
		}
	}
}

// SetTXT adds a record.
func (c CA) SetTXT(t *testing.T, r acme.Record) {
	t.Helper()
	body := strings.NewReader(fmt.Sprintf(`{"host": %q, "value": %q}`, r.Name, r.Value))
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.DNSControl+"/set-txt", body)
	if err != nil {
		t.Error(err)
		return
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Error(err)
		return
	}
	_ = response.Body.Close()
}
