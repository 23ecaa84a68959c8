package installation

import (
	"cmp"
	"errors"
	"net"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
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
	for port := s.PortHigh; port > s.PortHigh-PortBlock/4; port-- {
		if err := listen.CheckPort(DefaultAddress, port); err == nil {
			s.PortHigh = port - 1
			return port, nil
		} else if !errors.Is(err, fault.Busy) {
			return 0, err
		}
	}
	return 0, fault.New(fault.Exhausted, "no port near %d is free for S3: choose one with --s3-listen 127.0.0.1:PORT", s.PortHigh)
}

// AdjustGateway applies the requested settings.
func (s *State) AdjustGateway(want supervisorapi.Gateway) error {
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

// EnabledGateway returns the gateway's settings, or nil if it is disabled.
func (in *Installation) EnabledGateway() *gateway.Settings {
	if last := in.LastGateway(); last != nil && !last.Off {
		return last
	}
	return nil
}

// LastGateway returns the gateway's last settings, even if it was turned off; nil if it was never enabled.
func (in *Installation) LastGateway() *gateway.Settings {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.State.S3 == nil {
		return nil
	}
	return new(gateway.Settings(*in.State.S3))
}

// GatewayPools are the pools of Ceph's default zone, which the gateway uses.
var GatewayPools = admin.Zone{Name: "default"}.DefaultPools()
