package takeover

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/cephtool"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

// cephState has Ceph's maps.
type cephState struct {
	status      cephadmin.Status
	quorum      cephadmin.Quorum
	versions    map[string]map[string]int
	managers    []string // the active one first
	osdMap      cephadmin.OSDMap
	tree        cephadmin.Tree
	devices     []cephadmin.OSDDevices
	filesystems []cephadmin.Filesystem
	servers     []string // the metadata servers, also the standbys
	options     []cephadmin.Option
	storedKeys  []string // the names in the monitors' key-value store
}

// monitorKeyring has the keys of the monitors and of client.admin in Rook's monitor pods.
const monitorKeyring = "/etc/ceph/keyring-store/keyring"

func readCephState(ctx context.Context, inPod command.Runner, monitors string) (*cephState, error) {
	c := cephtool.Tool{Runner: inPod, Flags: []string{"--mon-host=" + monitors, "--keyring=" + monitorKeyring}}
	var s cephState
	for _, read := range []func() error{
		into(ctx, c, &s.status, cephadmin.GetStatus), into(ctx, c, &s.quorum, cephadmin.QuorumStatus),
		into(ctx, c, &s.versions, cephadmin.Versions), into(ctx, c, &s.managers, cephadmin.Managers),
		into(ctx, c, &s.osdMap, cephadmin.OSDDump), into(ctx, c, &s.tree, cephadmin.OSDTree), into(ctx, c, &s.devices, cephadmin.AllOSDDevices),
		into(ctx, c, &s.filesystems, cephadmin.FSDump), into(ctx, c, &s.servers, cephadmin.MetadataServers),
		into(ctx, c, &s.storedKeys, cephadmin.ConfigKeyNames), into(ctx, c, &s.options, cephadmin.ConfigDump),
	} {
		if err := read(); err != nil {
			return nil, err
		}
	}
	return &s, nil
}

func into[T any](ctx context.Context, c cephadmin.Conn, field *T, query func(context.Context, cephadmin.Conn) (T, error)) func() error {
	return func() (err error) {
		*field, err = query(ctx, c)
		return err
	}
}
