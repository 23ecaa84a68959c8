package cephd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
)

// IsMDSActive reports whether a metadata server of this machine says itself that it is active.
func IsMDSActive(ctx context.Context, p daemon.Paths, r daemon.Ref) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var status struct {
		State string `json:"state"`
	}
	response, err := Ask(ctx, p.AdminSocket(r), "status")
	return err == nil && json.Unmarshal(response, &status) == nil && status.State == "up:active"
}

// FuseClients returns the IP addresses of the ceph-fuse processes that have a session with a metadata server of this machine.
func FuseClients(ctx context.Context, p daemon.Paths, r daemon.Ref) (hosts []string, err error) {
	response, err := Ask(ctx, p.AdminSocket(r), "session ls")
	if err != nil {
		return nil, err
	}
	var sessions []struct {
		Entity struct {
			Address struct {
				Address string `json:"addr"`
			} `json:"addr"`
		} `json:"entity"`
		Metadata struct {
			MountPoint string `json:"mount_point"` // neither the kernel nor libcephfs sends it
		} `json:"client_metadata"`
	}
	if err := json.Unmarshal(response, &sessions); err != nil {
		return nil, fmt.Errorf("read the sessions of %s: %w", r.Name(), err)
	}
	for _, s := range sessions {
		if address, err := netip.ParseAddrPort(s.Entity.Address.Address); err == nil && s.Metadata.MountPoint != "" {
			hosts = append(hosts, address.Addr().String())
		}
	}
	return hosts, nil
}
