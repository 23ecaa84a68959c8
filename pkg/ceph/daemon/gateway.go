package daemon

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// Gateway holds the listener settings of an S3 gateway. Its object store is named after its daemon: rgw.photos serves photos.
type Gateway struct {
	TLSPort     int
	Certificate string // the directory with tls.crt and tls.key
	PlainPort   int    // the port without TLS; 0 for none
}

// MakeStore creates a gateway's object store and its administrator, and stores the administrator's key for the operator. The pools must
// exist. The key is stored last, so its presence means that the store is complete.
func MakeStore(ctx context.Context, runner command.Runner, conf string, gateway config.Ref) error {
	store := gateway.ID
	as := []string{"--conf", conf, "--name", gateway.Entity()}
	rados := func(input []byte, args ...string) ([]byte, error) {
		out, err := runner.Run(ctx, command.Cmd{Name: "rados", Args: append(as[:len(as):len(as)], args...), Stdin: bytes.NewReader(input)})
		return out.Stdout, err
	}
	object := []string{"--pool", s3.RootPool, "--namespace", s3.Namespace}
	name := s3.AdministratorIn(store)
	if key, err := rados(nil, append(object, "get", name, "-")...); err == nil {
		if _, err := s3.ParseKey(key); err == nil {
			return nil
		}
	}
	tool := s3.Tool{Runner: runner, Args: append(s3.Zone(store), as...)}
	if err := ensureZone(ctx, tool, store); err != nil {
		return err
	}
	key, err := tool.MakeAdministrator(ctx)
	if err != nil {
		return err
	}
	text, err := key.Encode()
	if err != nil {
		return err
	}
	if _, err := rados(text, append(object, "put", name, "-")...); err != nil {
		return fmt.Errorf("save the S3 administrator key of %s: %w", store, err)
	}
	return nil
}

// ensureZone changes nothing if the current period has the zone. A commit makes the running gateways pause and reload.
func ensureZone(ctx context.Context, tool s3.Tool, store string) error {
	if period, err := tool.Run(ctx, "period", "get"); err == nil && hasZone(period, store) {
		return nil
	}
	for _, step := range [][]string{
		{"realm", "create"}, {"zonegroup", "create", "--master"}, {"zone", "create", "--master"}, {"period", "update", "--commit"},
	} {
		// The object may already exist, from an interrupted run or from another gateway.
		if _, err := tool.Run(ctx, step...); err != nil && !strings.Contains(err.Error(), "exists") {
			return fault.New(fault.Unavailable, "create the object store %s: %w", store, err)
		}
	}
	return nil
}

// hasZone reports whether a period's master zone has a name.
func hasZone(response []byte, name string) bool {
	type zone struct{ ID, Name string }
	var period struct {
		Master string `json:"master_zone"`
		Map    struct {
			Groups []struct{ Zones []zone } `json:"zonegroups"`
		} `json:"period_map"`
	}
	if json.Unmarshal(response, &period) != nil {
		return false
	}
	for _, group := range period.Map.Groups {
		if slices.Contains(group.Zones, zone{period.Master, name}) {
			return true
		}
	}
	return false
}

// checkGateway rejects settings with which the gateway could not start.
func (c Container) checkGateway() error {
	if c.Gateway.TLSPort == 0 || c.Gateway.Certificate == "" {
		return fault.New(fault.Invalid, "%s needs a port and a certificate for TLS: set --s3-tls-port and --s3-certificate", c.Ref.Name())
	}
	if strings.ContainsAny(c.Gateway.Certificate, " ,") { // Ceph treats a space or a comma as the end of the path
		return fault.New(fault.Invalid, "the certificate path %q has a space or a comma: use another path", c.Gateway.Certificate)
	}
	return nil
}

// Arguments returns the additional arguments for a gateway that serves the given object store.
func (g Gateway) Arguments(store string) []string {
	frontends := config.GatewayFrontend + fmt.Sprintf("ssl_port=%d ssl_certificate=%s ssl_private_key=%s",
		g.TLSPort, filepath.Join(g.Certificate, "tls.crt"), filepath.Join(g.Certificate, "tls.key"))
	if g.PlainPort != 0 {
		frontends += fmt.Sprintf(" port=%d", g.PlainPort)
	}
	return append(s3.Zone(store), "--rgw-frontends", frontends)
}
