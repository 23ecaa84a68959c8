package check

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// cephState has Ceph's maps.
type cephState struct {
	status      commands.Status
	quorum      commands.Quorum
	versions    map[string]map[string]int
	managers    []string // the active one first
	osdMap      commands.OSDMap
	tree        commands.Tree
	devices     []commands.OSDDevices
	filesystems []commands.Filesystem
	servers     []string // the metadata servers, also the standbys
	options     []commands.Option
	storedKeys  []string // the names in the monitors' key-value store
}

// monitorKeyring has the keys of the monitors and of client.admin in Rook's monitor pods.
const monitorKeyring = "/etc/ceph/keyring-store/keyring"

func readCephState(ctx context.Context, inPod command.Runner, monitors string) (*cephState, error) {
	c := commands.Tool{Runner: inPod, Flags: []string{"--mon-host=" + monitors, "--keyring=" + monitorKeyring}}
	var s cephState
	for _, read := range []func() error{
		into(ctx, c, &s.status, commands.GetStatus), into(ctx, c, &s.quorum, commands.QuorumStatus),
		into(ctx, c, &s.versions, commands.Versions), into(ctx, c, &s.managers, commands.Managers),
		into(ctx, c, &s.osdMap, commands.OSDDump), into(ctx, c, &s.tree, commands.OSDTree), into(ctx, c, &s.devices, commands.AllOSDDevices),
		into(ctx, c, &s.filesystems, commands.FSDump), into(ctx, c, &s.servers, commands.MetadataServers),
		into(ctx, c, &s.storedKeys, commands.ConfigKeyNames), into(ctx, c, &s.options, commands.ConfigDump),
	} {
		if err := read(); err != nil {
			return nil, err
		}
	}
	return &s, nil
}

func into[T any](ctx context.Context, c commands.Conn, field *T, query func(context.Context, commands.Conn) (T, error)) func() error {
	return func() (err error) {
		*field, err = query(ctx, c)
		return err
	}
}
