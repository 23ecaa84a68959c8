package daemon

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// OfflineStore is the store of a stopped monitor, or a monitor database that was collected from the OSDs.
type OfflineStore struct {
	Runner command.Runner
	Dir    string
	// Scratch is a private directory for extracted values, which may be secret.
	Scratch string
}

// OSDMapEpoch returns the epoch of the store's newest OSD map.
func (s OfflineStore) OSDMapEpoch(ctx context.Context) (uint64, error) {
	return s.lastVersion(ctx, "osdmap")
}

// ConfigKey returns a value of `ceph config-key`.
func (s OfflineStore) ConfigKey(ctx context.Context, key string) ([]byte, error) {
	return s.get(ctx, "mon_config_key", key)
}

// OSDMap returns the store's newest OSD map as the JSON of `ceph osd dump` and of `ceph osd tree`.
func (s OfflineStore) OSDMap(ctx context.Context) (dump, tree []byte, err error) {
	file := filepath.Join(s.Scratch, "osdmap")
	defer os.Remove(file)
	var out [][]byte
	for _, cmd := range []command.Cmd{
		{Name: "ceph-monstore-tool", Args: []string{s.Dir, "get", "osdmap", "--", "--out", file}},
		{Name: "osdmaptool", Args: []string{file, "--dump", "json"}},
		{Name: "osdmaptool", Args: []string{file, "--tree=json"}},
	} {
		result, err := s.Runner.Run(ctx, cmd)
		if err != nil {
			return nil, nil, fmt.Errorf("read the OSD map in %s: %w", s.Dir, stripToolOutput(cmd, err))
		}
		out = append(out, result.Stdout)
	}
	return out[1], out[2], nil
}

func (s OfflineStore) lastVersion(ctx context.Context, service string) (uint64, error) {
	number, err := s.get(ctx, service, paxosLast)
	if err != nil {
		return 0, err
	}
	if len(number) != 8 {
		return 0, fault.New(fault.Invalid, "cannot read the latest version of %s from the monitor store %s: the value has %d bytes instead of 8",
			service, s.Dir, len(number))
	}
	return binary.LittleEndian.Uint64(number), nil
}

func (s OfflineStore) get(ctx context.Context, prefix, key string) ([]byte, error) {
	file := filepath.Join(s.Scratch, "value")
	defer os.Remove(file)
	if err := s.tool(ctx, "get", prefix, key, "out", file); err != nil {
		return nil, fmt.Errorf("read the entry %s %s from the monitor store %s: %w", prefix, key, s.Dir, err)
	}
	return os.ReadFile(file)
}

func (s OfflineStore) set(ctx context.Context, prefix, key string, value []byte) error {
	file := filepath.Join(s.Scratch, "value")
	defer os.Remove(file)
	err := os.WriteFile(file, value, 0o600)
	if err == nil {
		err = s.tool(ctx, "set", prefix, key, "in", file)
	}
	if err != nil {
		return fmt.Errorf("write the entry %s %s to the monitor store %s: %w", prefix, key, s.Dir, err)
	}
	return nil
}

func (s OfflineStore) tool(ctx context.Context, args ...string) error {
	cmd := command.Cmd{Name: "ceph-kvstore-tool", Args: append([]string{"rocksdb", filepath.Join(s.Dir, "store.db")}, args...)}
	_, err := s.Runner.Run(ctx, cmd)
	return stripToolOutput(cmd, err)
}

// stripToolOutput drops a tool's output from its error: RocksDB logs hundreds of lines.
func stripToolOutput(cmd command.Cmd, err error) error {
	if code := command.ExitCode(err); code > 0 {
		return fault.New(fault.Invalid, "%s exited with status %d", cmd.Name, code)
	}
	return err
}
