// Package sharestore stores the state of a server of shares in Ceph, creates its Ceph users, and fences its predecessors. The supervisor
// and the operator both use it.
//
// Invariant: a Ceph client is removed from the state only after it has been fenced.
//
// It does not decide where a server runs.
package sharestore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// The state is one RADOS object. Unlike a key of the monitors, it can be replaced by compare-and-swap, and it survives their loss. It has
// no secrets.
const (
	namespace   = "shares"
	stateObject = "state"

	// format 1 lacks groups, paused shares and Share.Prepare.
	format = 2
	// The object is padded to a multiple of granule, because a full pool accepts only writes that do not grow it.
	granule = 16 << 10
)

// State is a server's configuration, and where it runs.
type State struct {
	Format int    `json:"format"`
	Serial uint64 `json:"serial"` // counts the writes, so that a delayed one never matches
	share.Config

	Holder    string `json:"holder,omitempty"`    // a machine's name, or a pod's UID
	Challenge uint64 `json:"challenge,omitempty"` // for the election among machines
	Avoid     string `json:"avoid,omitempty"`     // on Kubernetes, the last node on which the server could not reach Ceph
	// Clients are the servers' Ceph clients that are not fenced.
	Clients map[ceph.ClientAddress]Client `json:"clients,omitempty"`

	raw []byte // the stored form
}

// Client is a Ceph client of a server.
type Client struct {
	Machine string   `json:"machine"`
	Share   share.ID `json:"share"`
}

func (st Store) decode(raw []byte) (now State, err error) {
	err = json.Unmarshal(raw, &now)
	if now.Format > format {
		return State{}, fault.New(fault.Unsupported, "a newer Holdfast has stored the shares: upgrade this machine")
	}
	if err == nil && now.Format < 1 {
		err = errors.New("it has no format")
	}
	if err = cmp.Or(err, now.Check()); err != nil {
		return State{}, fault.New(fault.Unsupported, "the object %s/%s/%s, which lists the shares, is damaged: %s",
			config.PoolRecords, namespace, st.Server.Qualify(stateObject), err.Error())
	}
	now.raw = raw
	return now, nil
}

// Store has the state of one server.
type Store struct {
	Connect func(context.Context) (ceph.Cluster, error)
	Server  share.Server
}

// Read returns fault.Unsupported if this program cannot use the stored state.
func (st Store) Read(ctx context.Context) (State, error) {
	c, err := st.Connect(ctx)
	if err != nil {
		return State{}, err
	}
	raw, err := c.Notes(config.PoolRecords, namespace).Read(ctx, st.Server.Qualify(stateObject))
	if admin.IsMissingRecord(ctx, c, err) {
		return State{Config: share.Config{Server: st.Server}}, nil
	}
	if err != nil {
		return State{}, fmt.Errorf("read the list of shares: %w", err)
	}
	return st.decode(raw)
}

// Swap stores a changed state. It returns fault.Aborted if another one was stored since it was read.
func (st Store) Swap(ctx context.Context, next State) (State, error) {
	next.Format, next.Serial = format, next.Serial+1
	raw, unencoded := document.Rewrite(next.raw, next)
	c, err := st.Connect(ctx)
	if err = cmp.Or(next.Check(), unencoded, err); err != nil {
		return next, err
	}
	raw = append(raw, bytes.Repeat([]byte(" "), granule-len(raw)%granule)...)
	if err := c.Notes(config.PoolRecords, namespace).Swap(ctx, st.Server.Qualify(stateObject), next.raw, raw); err != nil {
		return next, fmt.Errorf("store the list of shares: %w", err)
	}
	next.raw = raw
	return next, nil
}

// ErrUnchanged makes Update succeed without a write.
var ErrUnchanged = errors.New("the state is unchanged")

// Update applies a change to the newest state. It may call change several times.
func (st Store) Update(ctx context.Context, change func(*State) error) (now State, err error) {
	err = wait.Until(ctx, 50*time.Millisecond, func() (bool, error) {
		if now, err = st.Read(ctx); err != nil {
			return false, err
		}
		if err := change(&now); err != nil {
			return false, err
		}
		if now, err = st.Swap(ctx, now); errors.Is(err, fault.Aborted) {
			return false, nil
		}
		return true, err
	})
	if errors.Is(err, ErrUnchanged) {
		err = nil
	}
	return now, err
}

// Configure is Update for a change that the servers must load.
func (st Store) Configure(ctx context.Context, change func(*State) error) (State, error) {
	return st.Update(ctx, func(now *State) error {
		now.Revision++
		return change(now)
	})
}

// Fence blocklists clients. Those of the given machine have exited, and need only a short entry. CephFS needs no barrier: the MDS passes a
// fenced client's capabilities only to clients that know of the fence.
func (st Store) Fence(ctx context.Context, clients map[ceph.ClientAddress]Client, exitedOn string) error {
	c, err := st.Connect(ctx)
	if err != nil {
		return err
	}
	var fences errgroup.Group
	for address, client := range clients {
		lasting := fence.Lasting
		if client.Machine == exitedOn {
			lasting = 24 * time.Hour
		}
		fences.Go(func() error { return c.Fence(ctx, address, lasting) })
	}
	if err := fences.Wait(); err != nil {
		return fmt.Errorf("fence an earlier server of the shares: %w", err)
	}
	return nil
}

// RecordClients replaces the recorded clients by those of a holder's server, after it has fenced the others. It does nothing for a deposed
// holder.
func (st Store) RecordClients(ctx context.Context, holder string, own map[ceph.ClientAddress]share.ID) error {
	next := clientsOf(holder, own)
	_, err := st.Update(ctx, func(now *State) error {
		if now.Holder != holder || maps.Equal(now.Clients, next) {
			return ErrUnchanged
		}
		earlier := now.Clients
		maps.DeleteFunc(earlier, func(address ceph.ClientAddress, _ Client) bool { return own[address] != 0 })
		now.Clients = next
		return st.Fence(ctx, earlier, holder)
	})
	return err
}

func clientsOf(holder string, own map[ceph.ClientAddress]share.ID) map[ceph.ClientAddress]Client {
	all := map[ceph.ClientAddress]Client{}
	for address, id := range own {
		all[address] = Client{Machine: holder, Share: id}
	}
	return all
}
