package mirror

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The state is in RADOS objects beside the volume records, and has no secrets.
const (
	namespace   = "mirror"
	indexObject = "index"
	format      = 1

	leaseTTL     = 15 * time.Second
	storeTimeout = 45 * time.Second
)

// index has the peers, and the keys of all mirrors. It lists a mirror before its object exists.
type index struct {
	Peers   []peerState `json:"peers,omitempty"`
	Mirrors []string    `json:"mirrors,omitempty"`
}

type peerState struct {
	Name    string `json:"name"`
	Machine string `json:"machine"`
	Owner   string `json:"owner,omitempty"`
	// Link is the ID of the link, which names the file with this side's key. Key is the other side's public key.
	Link string `json:"link"`
	Key  []byte `json:"key"`
	// Listen is set on the side that has invited.
	Listen       string    `json:"listen,omitempty"`
	Addresses    []string  `json:"addresses"`
	InvitedUntil time.Time `json:"invited_until,omitzero"`

	Space          storage.Bytes  `json:"space"`
	Keep           retention.Rule `json:"keep"`
	AcceptsVolumes bool           `json:"accepts_volumes,omitempty"`
	BandwidthLimit storage.Bytes  `json:"bandwidth_limit,omitempty"`
	SendsKeys      bool           `json:"sends_keys,omitempty"`
	SendsPasswords bool           `json:"sends_passwords,omitempty"`
}

func (p peerState) isInvited() bool { return !p.InvitedUntil.IsZero() }

// peer returns nil if there is no such peer.
func (i *index) peer(name string) *peerState {
	if at := slices.IndexFunc(i.Peers, func(p peerState) bool { return p.Name == name }); at >= 0 {
		return &i.Peers[at]
	}
	return nil
}

// role is what this side of a mirror does. The three transitions are stored before their first change, and whoever next has the mirror's
// lease completes or cancels them.
type role string

const (
	primary     role = "primary"
	standby     role = "copy"
	handingOver role = "handing-over" // is cancelled: the peer promotes its copy only after the response
	demoting    role = "demoting"
	promoting   role = "promoting"
)

// pending tells whose settings a primary has yet to apply.
type pending string

const (
	ownSettings    pending = "own"
	settingsOfPeer pending = "peer"
)

// mirror is the stored state of one volume.
type mirror struct {
	// ID is the same in both clusters.
	ID     string `json:"id"`
	Peer   string `json:"peer"`
	Volume string `json:"volume"`
	// IsFiles is set for a CephFS volume.
	IsFiles bool `json:"files,omitempty"`
	// Claim is set if the volume is, or once was, that of a claim.
	Claim      *mirrorapi.Claim     `json:"claim,omitempty"`
	Protection mirrorapi.Protection `json:"protection,omitzero"`
	// Requested is the time of the last new Trigger.
	Requested time.Time `json:"requested,omitzero"`
	// Created distinguishes the volume from a later one of its name, also after a rollback. A copy is recognised by its mark.
	Created time.Time `json:"created,omitzero"`
	Role    role      `json:"role"`
	// Term grows with each promotion. Of two primaries, the one with the lower term becomes the copy.
	Term    int            `json:"term"`
	Since   time.Time      `json:"since"` // of the role
	Period  retention.Rule `json:"period"`
	Stopped bool           `json:"stopped,omitempty"`
	// KeepsBaseUntil is set on a stopped primary, so that it can continue with only the changes.
	KeepsBaseUntil time.Time `json:"keeps_base_until,omitzero"`

	// Settings are those that a copy has received, or those that are Pending. Mounts are the present ones of a primary.
	Settings   *mirrorapi.Settings `json:"settings,omitempty"`
	Pending    pending             `json:"pending,omitempty"`
	Mounts     []mirrorapi.Mount   `json:"mounts,omitempty"`
	ReleasedAt time.Time           `json:"released_at,omitzero"`
	// ReplacedAt is when a primary that was in use has learned of a later promotion. It stays a primary until its administrator decides.
	ReplacedAt time.Time `json:"replaced_at,omitzero"`
	// NeedsConsent outlasts ReplacedAt, which the peer can clear: that peer has ended the volume's use, and so must not find it idle.
	NeedsConsent bool `json:"needs_consent,omitempty"`
	// Former are the settings that a copy had as this cluster's primary. The peer may not have applied them all.
	Former *mirrorapi.Settings `json:"former,omitempty"`
	// Distrusted is the peer's link at the time of a forced promotion here.
	Distrusted string `json:"distrusted,omitempty"`
	// PeerTerm is the other primary's term while the two have diverged.
	PeerTerm int `json:"peer_term,omitempty"`

	Comparison comparison      `json:"comparison,omitzero"`
	Repairs    []content.Range `json:"repairs,omitempty"`
	// Moved is when a transfer has last moved data.
	Moved time.Time `json:"moved,omitzero"`

	Points   []point   `json:"points,omitempty"` // oldest first
	Transfer *transfer `json:"transfer,omitempty"`
	// HadCopy is set once a transfer was complete, so that the loss of all snapshots is reported at once.
	HadCopy bool `json:"had_copy,omitempty"`
	// NeedsAll is set on a copy whose samples have differed.
	NeedsAll bool `json:"needs_all,omitempty"`
	// IsOrigin is set in the cluster that began the mirror. There, the space that the volume had when it became a copy is Own, and does not
	// count as the peer's.
	IsOrigin bool          `json:"origin,omitempty"`
	Own      storage.Bytes `json:"own,omitempty"`

	Locked   bool          `json:"locked,omitempty"`
	Diverged bool          `json:"diverged,omitempty"`
	Orphaned bool          `json:"orphaned,omitempty"` // the peer no longer mirrors the volume
	LastSent storage.Bytes `json:"last_sent,omitempty"`
	Omitted  int           `json:"omitted,omitempty"`
	Error    string        `json:"error,omitempty"`
	RetryAt  time.Time     `json:"retry_at,omitzero"`
	// ExpiryError is set while an expired snapshot cannot be deleted.
	ExpiryError string `json:"expiry_error,omitempty"`
}

// point is a snapshot that is, or will be, the same in both clusters.
type point struct {
	// Key is the same in both clusters, and Name is the snapshot's name in this one.
	Key  string `json:"key"`
	Name string `json:"name"`
	// Snapshot is its name in Ceph. It is empty until the snapshot is known to exist.
	Snapshot string `json:"snapshot,omitempty"`
	// Incarnation is that of the volume. After a rollback, the point cannot be the base of a transfer.
	Incarnation string `json:"incarnation"`
	// Time is that of the data. Taken is when this cluster took the snapshot, and decides when it expires.
	Time  time.Time `json:"time"`
	Taken time.Time `json:"taken"`
	// Common is set once both clusters had the point. History is set if the copy's rule expires it, and not the next transfer.
	Common  bool `json:"common,omitempty"`
	History bool `json:"history,omitempty"`
	// Unsent is set for the content of a primary at its demotion. The peer never gets it, and it never expires.
	Unsent bool `json:"unsent,omitempty"`
	// KeptUntil protects the content of a volume that was handed over, which the peer could otherwise replace within one period.
	KeptUntil time.Time `json:"kept_until,omitzero"`
	// Space is what the point adds to the one whose snapshot is After.
	Space storage.Bytes `json:"space,omitempty"`
	After *string       `json:"after,omitempty"`
	// Whole is the most that all of its files need. It is zero for a block volume.
	Whole storage.Bytes `json:"whole,omitempty"`
}

// transfer is an unfinished transfer. On a copy, the volume has the content of Key below Offset, and that of Base or Key above it.
type transfer struct {
	Key    string        `json:"key"`
	Base   string        `json:"base,omitempty"`
	Size   uint64        `json:"size"`
	Offset uint64        `json:"offset"`
	Length uint64        `json:"length,omitempty"` // an estimate of the last Offset
	Time   time.Time     `json:"time,omitzero"`
	Space  storage.Bytes `json:"space,omitempty"`
	Secret *kms.Wrapped  `json:"wrapped_key,omitempty"`
}

func (t transfer) percent() int {
	return int(min(100*float64(t.Offset)/float64(cmp.Or(t.Length, t.Size)), 100))
}

func mirrorKey(peer, id string) string { return "mirror/" + peer + "/" + id }

func (m mirror) key() string { return mirrorKey(m.Peer, m.ID) }

func (m mirror) driver() storage.Driver {
	if m.IsFiles {
		return storage.CephFS
	}
	return storage.RBD
}

// forget removes points. The data that one has added may still be in the next.
func (m *mirror) forget(matches func(point) bool) {
	var inherited storage.Bytes
	for i, p := range m.Points {
		p.Space += inherited
		if p.Whole > 0 {
			p.Space = min(p.Space, p.Whole)
		}
		m.Points[i], inherited = p, 0
		if matches(p) && m.IsFiles { // the space of a block volume is measured again
			inherited = p.Space
		}
	}
	m.Points = slices.DeleteFunc(m.Points, matches)
}

// newest returns the newest point that both clusters had, or the zero value.
func (m mirror) newest() (found point) {
	for _, p := range m.Points {
		if p.Common && p.Snapshot != "" {
			found = p
		}
	}
	return found
}

// restorable returns the point that a promotion returns to, or the zero value. Without a common one, it is the volume's own last content.
func (m mirror) restorable() point {
	if newest := m.newest(); newest.Key != "" {
		return newest
	}
	return m.unsent()
}

func (m mirror) unsent() (found point) {
	for _, p := range m.Points {
		if p.Unsent && p.Snapshot != "" {
			found = p
		}
	}
	return found
}

// used returns the part of the peer's space that a copy occupies.
func (m mirror) used() (space storage.Bytes) {
	if m.Role != standby {
		return 0
	}
	for _, p := range m.Points {
		space += p.Space
	}
	if m.Transfer != nil {
		space += m.Transfer.Space
	}
	if m.IsOrigin {
		return max(0, space-m.Own)
	}
	return space
}

type store struct {
	notes   ceph.Notes
	objects ceph.Objects
	holder  string
}

func newStore(c ceph.Cluster, holder string) store {
	return store{c.Notes(record.Pool, namespace), c.Objects(record.Pool, namespace), holder}
}

// load returns the zero value and no data if the object does not exist.
func load[T any](ctx context.Context, st store, name string) (value T, data []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	switch data, err = st.notes.Read(ctx, name); {
	case errors.Is(err, fault.NotFound):
		return value, nil, nil
	case err != nil:
		return value, nil, fmt.Errorf("read the state of the mirrors: %w", err)
	}
	value, err = ceph.DecodeDocument[T](name, data, format)
	return value, data, err
}

// errRemove makes update remove the object.
var errRemove = errors.New("remove the object")

// update changes an object atomically. change may be called several times.
func update[T any](ctx context.Context, st store, name string, change func(*T) error) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	for {
		value, old, err := load[T](ctx, st, name)
		if err != nil {
			return value, err
		}
		var data []byte
		if err = change(&value); err == nil {
			data, err = document.Rewrite(old, ceph.Document[T]{Format: format, Value: value})
		}
		if err != nil && !errors.Is(err, errRemove) {
			return value, err
		}
		if slices.Equal(old, data) {
			return value, nil
		}
		if err := st.notes.Swap(ctx, name, old, data); !errors.Is(err, fault.Aborted) {
			return value, err
		}
	}
}

var errNoMirror = fault.New(fault.NotFound, "the volume is not mirrored")

// create stores a mirror unless it exists.
func (st store) create(ctx context.Context, fresh mirror) error {
	_, err := update(ctx, st, indexObject, func(i *index) error {
		if !slices.Contains(i.Mirrors, fresh.key()) {
			i.Mirrors = append(i.Mirrors, fresh.key())
		}
		return nil
	})
	if err == nil {
		_, err = update(ctx, st, fresh.key(), func(m *mirror) error {
			if m.ID == "" {
				*m = fresh
			}
			return nil
		})
	}
	return err
}

// edit changes a mirror that exists.
func (st store) edit(ctx context.Context, key string, change func(*mirror) error) (mirror, error) {
	return update(ctx, st, key, func(m *mirror) error {
		if m.ID == "" {
			return errNoMirror
		}
		return change(m)
	})
}

func (st store) remove(ctx context.Context, key string) error {
	_, err := update(ctx, st, key, func(*mirror) error { return errRemove })
	if err == nil {
		_, err = update(ctx, st, indexObject, func(i *index) error {
			now, _, err := load[mirror](ctx, st, key) // it may have been created again
			i.Mirrors = slices.DeleteFunc(i.Mirrors, func(k string) bool { return k == key && now.ID == "" })
			return err
		})
	}
	return err
}

// hold runs work under a mirror's lease. It returns fault.Busy if another process has the lease, unless it may wait.
func (st store) hold(ctx context.Context, key string, mayWait bool, work func(context.Context) error) error {
	lease := ceph.Lease{Name: "work", Cookie: rand.Text(), Description: st.holder, TTL: leaseTTL}
	hold := ceph.Hold{Objects: st.objects, Object: key, Lease: lease}
	if mayWait {
		hold.Waiting = func() {}
	}
	switch err := hold.Take(ctx); {
	case errors.Is(err, fault.NotFound):
		return errNoMirror
	case err != nil:
		return err
	}
	return hold.Run(ctx, work)
}

// view is the whole state at one time.
type view struct {
	index

	mirrors []mirror
}

func (st store) view(ctx context.Context) (v view, err error) {
	if v.index, _, err = load[index](ctx, st, indexObject); err != nil {
		return v, err
	}
	for _, key := range v.Mirrors {
		m, _, err := load[mirror](ctx, st, key)
		if err != nil {
			return v, err
		}
		if m.ID != "" {
			v.mirrors = append(v.mirrors, m)
		}
	}
	return v, nil
}

func (v view) mirrorsOf(peer string) []mirror {
	return slices.DeleteFunc(slices.Clone(v.mirrors), func(m mirror) bool { return m.Peer != peer })
}

// linkOf returns "" for a peer that was removed.
func (v view) linkOf(peer string) string { return cmp.Or(v.peer(peer), &peerState{}).Link }
