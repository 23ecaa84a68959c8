package shares

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
	"github.com/holdfast-storage/holdfast/pkg/poll"
)

// The state is one RADOS object. Unlike a key of the monitors, it can be replaced by compare-and-swap, and it survives their loss. The
// passwords' hashes are in the monitors, because the CSI controller can read this pool.
const (
	namespace      = "shares"
	stateObject    = "state"
	passwordPrefix = "holdfast-shares/password/" // followed by the UID

	format = 1
	// The object is padded to a multiple of granule, because a full pool accepts only writes that do not grow it.
	granule = 16 << 10
)

type state struct {
	Format int    `json:"format"`
	Serial uint64 `json:"serial"` // counts the writes, so that a delayed one never matches
	share.Config

	Holder    string `json:"holder,omitempty"`
	Challenge uint64 `json:"challenge,omitempty"` // see election
	// Clients are the servers' Ceph clients that are not fenced.
	Clients map[ceph.ClientAddress]cephClient `json:"clients,omitempty"`

	raw []byte // the stored form
}

type cephClient struct {
	Machine string   `json:"machine"`
	Share   share.ID `json:"share"`
}

func decode(raw []byte) (now state, err error) {
	if err = json.Unmarshal(raw, &now); now.Format > format {
		return state{}, fault.New(fault.Unsupported, "a newer Holdfast has stored the shares: upgrade this machine")
	}
	if err == nil && now.Format != format {
		err = errors.New("it has no format")
	}
	if err = cmp.Or(err, now.Check()); err != nil {
		return state{}, fault.New(fault.Unsupported, "the object %s/%s/%s, which lists the shares, is damaged: %s",
			daemon.PoolRecords, namespace, stateObject, err.Error())
	}
	now.raw = raw
	return now, nil
}

// store connects to the cluster.
type store func(context.Context) (ceph.Cluster, error)

func (c Config) store() store { return c.Connect }

// read returns fault.Unsupported if this program cannot use the stored state.
func (st store) read(ctx context.Context) (state, error) {
	c, err := st(ctx)
	if err != nil {
		return state{}, err
	}
	raw, err := c.Notes(daemon.PoolRecords, namespace).Read(ctx, stateObject)
	if errors.Is(err, fault.NotFound) {
		return state{}, nil
	}
	if err != nil {
		return state{}, fmt.Errorf("read the list of shares: %w", err)
	}
	return decode(raw)
}

// swap stores a changed state. It returns fault.Aborted if another one was stored since it was read.
func (st store) swap(ctx context.Context, next state) (state, error) {
	next.Format, next.Serial = format, next.Serial+1
	raw, unencoded := json.Marshal(next)
	c, err := st(ctx)
	if err = cmp.Or(next.Check(), unencoded, err); err != nil {
		return next, err
	}
	raw = append(raw, bytes.Repeat([]byte(" "), granule-len(raw)%granule)...)
	if err := c.Notes(daemon.PoolRecords, namespace).Swap(ctx, stateObject, next.raw, raw); err != nil {
		return next, fmt.Errorf("store the list of shares: %w", err)
	}
	next.raw = raw
	return next, nil
}

// errUnchanged makes update succeed without a write.
var errUnchanged = errors.New("the state is unchanged")

// update applies a change to the newest state. It may call change several times.
func (st store) update(ctx context.Context, change func(*state) error) (now state, err error) {
	err = poll.Until(ctx, 50*time.Millisecond, func() (bool, error) {
		if now, err = st.read(ctx); err != nil {
			return false, err
		}
		if err := change(&now); err != nil {
			return false, err
		}
		if now, err = st.swap(ctx, now); errors.Is(err, fault.Aborted) {
			return false, nil
		}
		return true, err
	})
	if errors.Is(err, errUnchanged) {
		err = nil
	}
	return now, err
}

// configure is update for a change that the servers must load.
func (st store) configure(ctx context.Context, change func(*state) error) (state, error) {
	return st.update(ctx, func(now *state) error {
		now.Revision++
		return change(now)
	})
}

func passwordKey(u share.User) string { return passwordPrefix + strconv.Itoa(u.UID) }

// hashes returns the hashes of the users' passwords, by UID.
func (st store) hashes(ctx context.Context, users []share.User) (map[int]string, error) {
	c, err := st(ctx)
	if err != nil {
		return nil, err
	}
	stored, err := cephadmin.ConfigKeyDump(ctx, c, passwordPrefix)
	if err != nil {
		return nil, fmt.Errorf("read the passwords of the shares' users: %w", err)
	}
	all := map[int]string{}
	for _, u := range users {
		all[u.UID] = stored[passwordKey(u)]
	}
	return all, nil
}

// fence blocklists clients. Those of the given machine have exited, and need only a short entry. CephFS needs no barrier: the MDS passes a
// fenced client's capabilities only to clients that know of the fence.
func (st store) fence(ctx context.Context, clients map[ceph.ClientAddress]cephClient, exitedOn string) error {
	c, err := st(ctx)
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
