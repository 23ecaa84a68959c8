// Package fence lets the node service and the controller share which Ceph clients a node uses for a volume. A "note" lists the clients that
// a node uses. A "fence" lists the clients that a controller has blocklisted. Both are small objects in the records' pool, in separate
// RADOS namespaces. A node's Ceph user may write only the notes.
//
// Invariant: any client that can write to a volume is listed in a note. A node writes its note before a client can write, and removes a
// client only after it is gone from the machine. The package must not import a CSI service.
package fence

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The locations of notes and fences.
const (
	Pool     = ".holdfast"
	NotesIn  = "nodes"  // RADOS namespace: written by nodes and controllers
	FencesIn = "fences" // written only by controllers
	// Objects are padded to this size, like records, because a full pool accepts only writes that do not grow an object.
	granule       = 1024
	formatVersion = 1
)

// Lasting is the duration for which a client stays on the blocklist if its node never confirms that the client is gone. During that time,
// a disconnected machine cannot write even if it reconnects.
const Lasting = 365 * 24 * time.Hour

// NodePrefix is the prefix of every CSI node ID. It distinguishes Holdfast's nodes from the nodes of other drivers.
const NodePrefix = "hf1:"

// NodeOf returns the CSI ID of a node from the name that its node service was given. On Kubernetes that is the name of the Node.
func NodeOf(name string) storage.NodeID {
	return storage.NodeID(NodePrefix + strings.TrimPrefix(name, NodePrefix))
}

// Client is one Ceph client of a node. Each client serves exactly one volume.
type Client struct {
	Address ceph.ClientAddress `json:"address"`
	Mounter string             `json:"mounter"`
}

// Note records which Ceph clients a node uses for a volume. The node writes the note, and a controller sets Fenced when it fences the node.
type Note struct {
	Version int            `json:"version"`
	Node    storage.NodeID `json:"node"`
	Driver  storage.Driver `json:"driver,omitempty"` // not part of a ceph-csi handle; "" in notes from earlier versions
	Volume  string         `json:"volume"`           // the volume's handle
	Boot    string         `json:"boot"`             // the machine's boot ID; after a reboot, all clients are gone
	Since   time.Time      `json:"since"`
	// Publication is the ID that ControllerPublishVolume issued for this attachment. Once Fenced is set, that ID is revoked, and the node may
	// not use it to attach the volume again.
	Publication string     `json:"publication,omitempty"`
	Attaching   string     `json:"attaching,omitempty"` // set while an attachment is in progress and has not written yet
	Clients     []Client   `json:"clients,omitempty"`
	Unknown     string     `json:"unknown,omitempty"` // the mounter of a client whose address could not be determined
	Fenced      *time.Time `json:"fenced,omitempty"`  // when the volume was unpublished and the node's clients were blocklisted
	// Current is set if a helper process with the present settings serves the attachment. See attach.IsOutdated.
	Current bool `json:"current,omitempty"`
}

// Addresses returns the clients' addresses.
func (n *Note) Addresses() []ceph.ClientAddress {
	var list []ceph.ClientAddress
	for _, c := range n.Clients {
		list = append(list, c.Address)
	}
	return list
}

// Fence records a controller's fencing of a node that did not release a volume.
type Fence struct {
	Version int                  `json:"version"`
	Node    storage.NodeID       `json:"node"`
	Volume  string               `json:"volume"`
	Clients []ceph.ClientAddress `json:"clients"`
	Since   time.Time            `json:"since"`
	By      string               `json:"by"`
}

// Name returns the name of the object for a node and a volume. All names for the same node start with Prefix(node).
func Name(node storage.NodeID, volume string) string { return Prefix(node) + short(volume, 16) }

// Prefix returns the name prefix that all of a node's objects share.
func Prefix(node storage.NodeID) string { return short(string(node), 8) + "." }

func short(text string, size int) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:size])
}

// Stored holds a note or a fence together with the bytes that were read, which are needed for compare-and-swap.
type Stored[T any] struct {
	Value T
	name  string
	raw   []byte
}

// Store stores notes or fences.
type Store[T any] struct{ objects ceph.Notes }

// Notes returns the notes of an isolated RADOS namespace, or those of the whole cluster if the namespace is empty.
func Notes(c ceph.Cluster, namespace string) Store[Note] {
	return Store[Note]{c.Notes(Pool, scoped(NotesIn, namespace))}
}

// Fences is like Notes for fences.
func Fences(c ceph.Cluster, namespace string) Store[Fence] {
	return Store[Fence]{c.Notes(Pool, scoped(FencesIn, namespace))}
}

func scoped(base, namespace string) string {
	if namespace == "" {
		return base
	}
	return base + "." + namespace
}

// Read returns the named value, or nil if there is none.
func (s Store[T]) Read(ctx context.Context, name string) (*Stored[T], error) {
	raw, err := s.objects.Read(ctx, name)
	if errors.Is(err, fault.NotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	stored := &Stored[T]{name: name, raw: raw}
	var head struct {
		Version int `json:"version"`
	}
	if err := errors.Join(json.Unmarshal(raw, &head), json.Unmarshal(raw, &stored.Value)); err != nil {
		return nil, fault.New(fault.Precondition, "object %s/%s cannot be read: %w", Pool, name, err)
	}
	if head.Version != formatVersion {
		return nil, fault.New(fault.Precondition, "object %s/%s has format version %d, but this Holdfast supports version %d",
			Pool, name, head.Version, formatVersion)
	}
	return stored, nil
}

// Write replaces old by value; a nil old creates the object. The error is fault.Aborted if the object changed meanwhile.
func (s Store[T]) Write(ctx context.Context, name string, old *Stored[T], value T) (*Stored[T], error) {
	var before []byte
	if old != nil {
		before = old.raw
	}
	raw, err := document.Rewrite(before, value)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", name, err)
	}
	missing := (granule - len(raw)%granule) % granule
	raw = append(raw, bytes.Repeat([]byte(" "), missing)...)
	if bytes.Equal(before, raw) {
		return old, nil
	}
	if err := s.objects.Swap(ctx, name, before, raw); err != nil {
		return nil, err
	}
	return &Stored[T]{Value: value, name: name, raw: raw}, nil
}

// Remove deletes old. The error is fault.Aborted if the object changed meanwhile.
func (s Store[T]) Remove(ctx context.Context, old *Stored[T]) error {
	return s.objects.Swap(ctx, old.name, old.raw, nil)
}

// OfVolume returns the values for one volume, from all nodes.
func (s Store[T]) OfVolume(ctx context.Context, volume string) ([]*Stored[T], error) {
	end := "." + short(volume, 16)
	return s.filter(ctx, func(name string) bool { return strings.HasSuffix(name, end) })
}

// List returns the values whose names start with prefix. It omits values that are deleted during the listing.
func (s Store[T]) List(ctx context.Context, prefix string) ([]*Stored[T], error) {
	return s.filter(ctx, func(name string) bool { return strings.HasPrefix(name, prefix) })
}

func (s Store[T]) filter(ctx context.Context, want func(name string) bool) ([]*Stored[T], error) {
	names, err := s.objects.List(ctx)
	if err != nil {
		return nil, err
	}
	var list []*Stored[T]
	var damaged []error
	for _, name := range names {
		if !want(name) || strings.HasPrefix(name, reportPrefix) {
			continue
		}
		stored, err := s.Read(ctx, name)
		switch {
		case errors.Is(err, fault.Precondition): // a damaged object does not affect the others
			damaged = append(damaged, err)
		case err != nil:
			return nil, err
		case stored != nil:
			list = append(list, stored)
		}
	}
	return list, errors.Join(damaged...)
}

// NewNote returns the note of a node that starts to attach a volume.
func NewNote(driver storage.Driver, node storage.NodeID, volume, boot, publication, token string, now time.Time) Note {
	return Note{
		Version: formatVersion, Node: node, Driver: driver, Volume: volume, Boot: boot, Since: now.UTC(), Publication: publication,
		Attaching: token,
	}
}

// Record adds the clients of a note to its fence. It precedes their blocklisting, so that the controllers find every fence and lift it.
func Record(ctx context.Context, fences Store[Fence], n *Note, by string, now time.Time) (Fence, error) {
	f := Fence{Version: formatVersion, Node: n.Node, Volume: n.Volume, Clients: n.Addresses(), Since: now.UTC(), By: by}
	old, err := fences.Read(ctx, Name(n.Node, n.Volume))
	if err != nil {
		return f, err
	}
	if old != nil {
		f.Since, f.Clients = old.Value.Since, slices.Compact(slices.Sorted(slices.Values(append(f.Clients, old.Value.Clients...))))
	}
	_, err = fences.Write(ctx, Name(n.Node, n.Volume), old, f)
	return f, err
}

// WhyNotFenceable returns why a node's clients of a volume cannot be fenced, or "". The note may be nil; isUsed says whether the node may
// have the volume mounted.
func WhyNotFenceable(note *Stored[Note], isUsed bool) string {
	switch {
	case note == nil && isUsed:
		return "cannot be fenced: the node has not recorded which Ceph client it uses for the volume"
	case note != nil && note.Value.Unknown != "":
		return fmt.Sprintf("cannot be fenced: the node attached the volume with %s and could not identify its Ceph client", note.Value.Unknown)
	}
	return ""
}
