package server

import (
	"context"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Identity implements csi.IdentityServer.
type Identity struct {
	csi.UnimplementedIdentityServer
	Driver     storage.Driver
	Version    string
	Controller bool // the controller service is served too
	Changes    bool // the snapshot metadata service is served too
	// Groups reports whether group snapshots are possible. It is nil if the group controller service is not served.
	Groups func(context.Context) bool
}

var _ csi.IdentityServer = (*Identity)(nil)

// GetPluginInfo names the driver.
func (s *Identity) GetPluginInfo(context.Context, *csi.GetPluginInfoRequest) (*csi.GetPluginInfoResponse, error) {
	return &csi.GetPluginInfoResponse{Name: string(s.Driver), VendorVersion: s.Version}, nil
}

// GetPluginCapabilities announces the controller service, online expansion, and topology. Topology is needed because of
// external-provisioner v6.3.0: its empty topology never compares equal to the copy in the API server, so it would create and delete its
// capacity objects in an endless loop.
func (s *Identity) GetPluginCapabilities(
	ctx context.Context, _ *csi.GetPluginCapabilitiesRequest,
) (*csi.GetPluginCapabilitiesResponse, error) {
	response := &csi.GetPluginCapabilitiesResponse{Capabilities: []*csi.PluginCapability{
		{Type: &csi.PluginCapability_VolumeExpansion_{VolumeExpansion: &csi.PluginCapability_VolumeExpansion{
			Type: csi.PluginCapability_VolumeExpansion_ONLINE,
		}}},
		service(csi.PluginCapability_Service_VOLUME_ACCESSIBILITY_CONSTRAINTS),
	}}
	if s.Controller {
		response.Capabilities = append(response.Capabilities, service(csi.PluginCapability_Service_CONTROLLER_SERVICE))
	}
	if s.Changes {
		response.Capabilities = append(response.Capabilities, service(csi.PluginCapability_Service_SNAPSHOT_METADATA_SERVICE))
	}
	if s.Groups != nil && s.Groups(ctx) {
		response.Capabilities = append(response.Capabilities, service(csi.PluginCapability_Service_GROUP_CONTROLLER_SERVICE))
	}
	return response, nil
}

func service(kind csi.PluginCapability_Service_Type) *csi.PluginCapability {
	return &csi.PluginCapability{Type: &csi.PluginCapability_Service_{Service: &csi.PluginCapability_Service{Type: kind}}}
}

// Probe reports that the service is running. It does not check the clusters, because one cluster that is down must not make the others
// unusable.
func (s *Identity) Probe(context.Context, *csi.ProbeRequest) (*csi.ProbeResponse, error) {
	return &csi.ProbeResponse{Ready: wrapperspb.Bool(true)}, nil
}
