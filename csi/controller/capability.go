package controller

import (
	"context"
	"fmt"
	"maps"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/request/capability"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// checkCapabilities validates all of a request's capabilities, and reports whether they request raw block access.
func checkCapabilities(driver storage.Driver, capabilities []*csi.VolumeCapability) (block bool, err error) {
	if len(capabilities) == 0 {
		return false, fault.New(fault.Invalid, "volume capabilities are missing")
	}
	for _, c := range capabilities {
		if err := capability.Check(driver, c); err != nil {
			return false, err
		}
		if (c.GetBlock() != nil) != (capabilities[0].GetBlock() != nil) {
			return false, fault.New(fault.Invalid, "the volume capabilities request both block and mount access: a volume supports only one of them")
		}
	}
	return capabilities[0].GetBlock() != nil, nil
}

// ValidateVolumeCapabilities confirms the capabilities that the volume supports, or gives the reason in the response's message.
func (s *Server) ValidateVolumeCapabilities(
	ctx context.Context, request *csi.ValidateVolumeCapabilitiesRequest,
) (*csi.ValidateVolumeCapabilitiesResponse, error) {
	h, err := s.handle(request.GetVolumeId())
	if err != nil {
		return nil, err
	}
	if len(request.GetVolumeCapabilities()) == 0 {
		return nil, fault.New(fault.Invalid, "volume capabilities are missing")
	}
	_, r, err := s.find(ctx, h, request.GetSecrets())
	if err != nil {
		return nil, err
	}
	if r.State != record.Ready {
		return nil, fault.New(fault.NotFound, "volume %s is %s", h, r.State)
	}
	if reason := s.mismatchReason(r, request); reason != "" {
		return &csi.ValidateVolumeCapabilitiesResponse{Message: reason}, nil
	}
	return &csi.ValidateVolumeCapabilitiesResponse{Confirmed: &csi.ValidateVolumeCapabilitiesResponse_Confirmed{
		VolumeContext: request.GetVolumeContext(), VolumeCapabilities: request.GetVolumeCapabilities(), Parameters: request.GetParameters(),
	}}, nil
}

// mismatchReason returns why the volume does not match the request, or "" if it does.
func (s *Server) mismatchReason(r *record.Record, request *csi.ValidateVolumeCapabilitiesRequest) string {
	block, err := checkCapabilities(s.Backend.Driver(), request.GetVolumeCapabilities())
	if err != nil {
		return err.Error()
	}
	if r.Foreign != nil {
		// ceph-csi does not record how a volume was created, and its volume context has a different format.
		return ""
	}
	if block != r.Block {
		return fmt.Sprintf("the volume was created with a different volume mode (raw block: %v)", r.Block)
	}
	if given := request.GetVolumeContext(); len(given) > 0 {
		asked, err := volumeid.ParseContext(given)
		if err != nil {
			return err.Error()
		}
		own, err := volumeid.ParseContext(r.Context) // the stored context also contains informational keys
		if err != nil {
			return err.Error()
		}
		if asked != own {
			return fmt.Sprintf("the request's volume_context does not match the volume, whose context is %v", r.Context)
		}
	}
	if parameters, _ := splitParameters(request.GetParameters()); len(parameters) > 0 && !maps.Equal(parameters, r.Parameters) {
		return fmt.Sprintf("the request's parameters do not match the volume, which was created with %v", r.Parameters)
	}
	return ""
}
