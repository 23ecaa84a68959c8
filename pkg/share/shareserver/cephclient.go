package shareserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

const (
	cephConf    = privateDir + "/ceph.conf"
	cephKeyring = privateDir + "/keyring"
)

// cephOptions set no timeout for requests, because the shares' clients prefer a pause to an error.
//
// The page cache is off because ceph-fuse cannot keep it coherent with other clients, and Samba does not map files. The object cache is off
// because it can return data from a wrong offset while another client appends. When a pool is full or a client is evicted, libcephfs also
// drops the cached writes, and NFS-Ganesha 4 then confirms the next COMMIT. The short pings find another monitor before a new MDS evicts
// the client.
const cephOptions = `keyring = ` + cephKeyring + `
admin socket = ` + privateDir + `/$name.$cctid.asok
log file =
log to stderr = false
err to stderr = true
client mount timeout = 60
client oc = false
client try dentry invalidate = true
client die on failed dentry invalidate = false
client die on failed remount = false
fuse disable pagecache = true
mon client ping interval = 3
mon client ping timeout = 9
objecter timeout = 2
objecter tick interval = 2
`

func writeCephFiles(spec Spec) error {
	var users []config.Entity
	for _, name := range slices.Sorted(maps.Keys(spec.Keys)) {
		users = append(users, config.Entity{Name: name, Key: storage.NewSecret(spec.Keys[name])})
	}
	conf := fmt.Appendf(nil, "[global]\nfsid = %s\nmon host = %s\n%s", spec.FSID, strings.Join(spec.Monitors, ","), cephOptions)
	return errors.Join(durable.WriteIfChanged(cephConf, conf, 0o600),
		durable.WriteIfChanged(cephKeyring, config.EncodeKeyring(users...), 0o600))
}

func cephID(user string) string { return strings.TrimPrefix(user, "client.") }

// cephClient observes a CephFS client of ceph-fuse or NFS-Ganesha through its admin socket.
type cephClient struct {
	name    string             // of its socket; NFS-Ganesha uses the Ceph user
	address ceph.ClientAddress // it stays known while the socket does not respond
	isOpen  bool               // the client has a session with an MDS
	closed  Streak
}

func (c *cephClient) socket(id string) string {
	return filepath.Join(privateDir, c.name+"."+id+".asok")
}

func (c *cephClient) sockets() []string {
	list, _ := filepath.Glob(c.socket("*")) // fails only for a bad pattern
	return list
}

// forget must be called when the client's process has exited.
func (c *cephClient) forget() {
	for _, socket := range c.sockets() {
		os.Remove(socket)
	}
	*c = cephClient{name: c.name}
}

// check updates the fields. It returns an error if only a new client can use the volume again.
func (c *cephClient) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var state struct {
		Address     string `json:"addr_str"`
		Blocklisted bool   `json:"blocklisted"`
		Sessions    []struct {
			State string `json:"state"`
		} `json:"sessions"`
	}
	for _, socket := range c.sockets() {
		for _, prefix := range []string{"status", "mds_sessions"} {
			if response, err := daemon.Ask(ctx, socket, prefix); err == nil {
				_ = json.Unmarshal(response, &state) // a client that is starting does not know the commands yet
			}
		}
	}
	if address, err := ceph.ParseClient(state.Address); err == nil {
		c.address = address
	}
	c.isOpen = false
	for _, session := range state.Sessions {
		if session.State == "open" {
			c.isOpen, c.closed = true, Streak{}
		}
	}
	if state.Blocklisted || !c.isOpen && c.closed.Extend() {
		return errors.New("the volume's CephFS client was evicted or has lost its session, and is being replaced")
	}
	return nil
}
