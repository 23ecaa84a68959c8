package node

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"

	"google.golang.org/grpc"
	registerapi "k8s.io/kubelet/pkg/apis/pluginregistration/v1"

	"github.com/holdfast-storage/holdfast/csi/server"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// This file registers a driver with its node's kubelet, in place of the node-driver-registrar sidecar. It serves a socket in
// kubelet's plugins_registry, from which kubelet reads the driver's name and socket (k8s.io/kubelet/pkg/apis/pluginregistration/v1).

// Registration describes a registration.
type Registration struct {
	Registry string // kubelet's plugins_registry directory
	Driver   storage.Driver
	Endpoint string // path of the driver's socket as kubelet sees it
	Log      *slog.Logger
}

type registrar struct {
	registerapi.UnimplementedRegistrationServer
	Registration
}

// GetInfo returns the driver's name and socket to kubelet.
func (r *registrar) GetInfo(context.Context, *registerapi.InfoRequest) (*registerapi.PluginInfo, error) {
	return &registerapi.PluginInfo{
		Type: registerapi.CSIPlugin, Name: string(r.Driver), Endpoint: r.Endpoint, SupportedVersions: []string{"1.0.0"},
	}, nil
}

// NotifyRegistrationStatus logs the result of the registration.
func (r *registrar) NotifyRegistrationStatus(
	_ context.Context, status *registerapi.RegistrationStatus,
) (*registerapi.RegistrationStatusResponse, error) {
	if status.GetPluginRegistered() {
		r.Log.Info("registered with kubelet", logging.KeyDriver, r.Driver)
	} else {
		r.Log.Error("kubelet rejected the registration", logging.KeyDriver, r.Driver, logging.KeyError, status.GetError())
	}
	return &registerapi.RegistrationStatusResponse{}, nil
}

// ServeRegistration serves the registration socket until ctx is done. kubelet unregisters a driver whose socket is gone.
func ServeRegistration(ctx context.Context, config Registration) error {
	path := filepath.Join(config.Registry, string(config.Driver)+"-reg.sock")
	listener, err := server.ListenUnix(ctx, path)
	if err != nil {
		return fmt.Errorf("register with kubelet: %w", err)
	}
	s := grpc.NewServer()
	registerapi.RegisterRegistrationServer(s, &registrar{Registration: config})
	return server.ServeGRPC(ctx, s, listener)
}
