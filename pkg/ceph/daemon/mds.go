package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// IsMDSActive reports whether a metadata server of this machine says itself that it is active.
func IsMDSActive(ctx context.Context, p config.Paths, r config.Ref) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var status struct {
		State string `json:"state"`
	}
	response, err := Ask(ctx, p.AdminSocket(r), "status")
	return err == nil && json.Unmarshal(response, &status) == nil && status.State == "up:active"
}

// FuseClients returns the IP addresses of the ceph-fuse processes that have a session with a metadata server of this machine.
func FuseClients(ctx context.Context, p config.Paths, r config.Ref) (hosts []string, err error) {
	sessions, err := commands.DecodeMDSSessions(Ask(ctx, p.AdminSocket(r), "session ls"))
	if err != nil {
		return nil, fmt.Errorf("read the sessions of %s: %w", r.Name(), err)
	}
	for _, s := range sessions {
		if s.Host() != "" && s.Metadata.MountPoint != "" {
			hosts = append(hosts, s.Host())
		}
	}
	return hosts, nil
}
