package supervisor

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// GatewayState is the configuration of the S3 gateway. It is created when the user first requests a gateway.
type GatewayState struct {
	Off    bool   `json:"off,omitempty"`
	Listen string `json:"listen"`
	// Certificate is the user's PEM file with a certificate and key, and Name is the certificate's host name. If the user supplies no
	// certificate and other machines can reach the gateway, the cluster's CA issues one.
	Certificate string `json:"certificate,omitempty"`
	Name        string `json:"name,omitempty"`
}

// gatewayPort takes a free port at the top of the cluster's port range.
func (s *State) gatewayPort() (int, error) {
	for port := s.PortHigh; port > s.PortHigh-portBlock/4; port-- {
		if err := listen.CheckPort(DefaultAddress, port); err == nil {
			s.PortHigh = port - 1
			return port, nil
		} else if !errors.Is(err, fault.Busy) {
			return 0, err
		}
	}
	return 0, fault.New(fault.Exhausted, "no port near %d is free for S3: choose one with --s3-listen 127.0.0.1:PORT", s.PortHigh)
}

// adjustGateway applies the requested settings.
func (s *State) adjustGateway(want supervisorapi.Gateway) error {
	if want == (supervisorapi.Gateway{}) {
		return nil
	}
	now, err := gateway.Settings(*cmp.Or(s.S3, &GatewayState{})).With(want)
	if err != nil {
		return err
	}
	if now.Listen == "" {
		port, err := s.gatewayPort()
		if err != nil {
			return err
		}
		now.Listen = net.JoinHostPort(DefaultAddress, strconv.Itoa(port))
	}
	s.S3 = new(GatewayState(now))
	return nil
}

// enabledGateway returns the gateway's settings, or nil if it is disabled.
func (in *installation) enabledGateway() *gateway.Settings {
	if last := in.lastGateway(); last != nil && !last.Off {
		return last
	}
	return nil
}

// lastGateway returns the gateway's last settings, even if it was turned off; nil if it was never enabled.
func (in *installation) lastGateway() *gateway.Settings {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.state.S3 == nil {
		return nil
	}
	return new(gateway.Settings(*in.state.S3))
}

// gatewayPools are the pools of Ceph's default zone, which the gateway uses.
var gatewayPools = admin.Zone{Name: "default"}.DefaultPools()

// gatewayHost is the gateway.Store and the gateway.Cluster of this machine.
type gatewayHost struct {
	*installation
	access *cephAccess
	s3     *gateway.Gateway
	life   *lifecycle
}

// saveGateway saves the gateway's new settings and returns the previous ones.
func (h *gatewayHost) saveGateway(change func(*State) error) (before *GatewayState, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before, high := h.state.S3, h.state.PortHigh
	err = change(h.state)
	if err == nil {
		err = h.state.save(h.dir)
	}
	if err != nil {
		h.state.S3, h.state.PortHigh = before, high
	}
	h.listCluster()
	return before, err
}

// Prepare creates what the gateway needs in the cluster, and returns its key.
func (h *gatewayHost) Prepare(ctx context.Context) (storage.Secret, error) {
	if err := errors.Join(h.writeConf(), h.access.ensureGatewayPools(ctx)); err != nil {
		return storage.Secret{}, err
	}
	return h.access.ensureUser(ctx, gateway.Ref().Entity(), config.CapsOf(gateway.Ref()))
}

// bringUpGateway is the gateway's bring-up step. Nothing else depends on it, so its failure does not fail an existing cluster.
func (h *gatewayHost) bringUpGateway(ctx context.Context) error {
	err := h.s3.Apply(ctx)
	if err == nil || !h.state.Formed || ctx.Err() != nil {
		return err
	}
	h.life.notify("the S3 gateway is not running (will retry): " + err.Error())
	return nil
}

func (h *gatewayHost) Settings() *gateway.Settings { return h.lastGateway() }
func (h *gatewayHost) IsUp() bool                  { return h.life.isUp() }

func (h *gatewayHost) Change(want supervisorapi.Gateway) (undo func() error, err error) {
	before, err := h.saveGateway(func(state *State) error { return state.adjustGateway(want) })
	return func() error {
		_, err := h.saveGateway(func(state *State) error {
			state.S3 = before
			return nil
		})
		return err
	}, err
}
