package daemon

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// followInterval is the polling interval for the cluster's file. Kubelet takes up to two minutes to update it.
const followInterval = 10 * time.Second

// Follow keeps the files that Join wrote up to date as monitors change, until ctx is done. Running daemons learn of changes from the
// monitors.
func Follow(ctx context.Context, runner command.Runner, p config.Paths, dir, node string, log *slog.Logger) error {
	file := filepath.Join(dir, ClusterFile)
	var known []byte
	_ = wait.Until(ctx, followInterval, func() (bool, error) {
		now, err := os.ReadFile(file)
		if err == nil && !bytes.Equal(now, known) {
			err = Join(ctx, runner, p, dir, node)
		}
		if err != nil {
			log.Warn("cannot apply changes to the monitor addresses", logging.KeyError, err)
			return false, nil
		}
		known = now
		return false, nil
	}) // returns only when ctx is done
	return nil
}

// Refresh writes the current monitor addresses to a running daemon's configuration, for commands that users run in its container.
func Refresh(p config.Paths, c Cluster) error {
	data, err := os.ReadFile(p.Conf())
	if err != nil {
		return fmt.Errorf("read the configuration: %w", err)
	}
	var text strings.Builder
	for line := range strings.Lines(string(data)) {
		if strings.HasPrefix(line, monHost) {
			line = monHost + strings.Join(c.Endpoints(), ",") + "\n"
		}
		text.WriteString(line)
	}
	if text.String() == string(data) {
		return nil
	}
	return durable.WriteFile(p.Conf(), []byte(text.String()), 0o644)
}

// monHost is the prefix of the ceph.conf line that lists the monitors' addresses.
const monHost = "mon host = "
