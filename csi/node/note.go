package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

const (
	// noteTimeout is the timeout for accessing notes (see package fence) in calls that otherwise do not need the cluster.
	noteTimeout = 5 * time.Second
	// watcherTimeout is how long to wait until this node's watcher can be identified.
	watcherTimeout = 10 * time.Second
	sweepInterval  = 20 * time.Second
	// attachTimeout is longer than any NodeStageVolume takes.
	attachTimeout = 10 * time.Minute
	// fencedNoteTTL is how long a note is kept after the node was fenced, so that a delayed NodeStageVolume call fails.
	fencedNoteTTL = time.Hour
)

// id returns the ID by which notes and CSI calls identify this node.
func (s *Server) id() storage.NodeID {
	return fence.NodeOf(s.cfg.NodeID)
}

func (s *Server) noteName(volume string) string { return fence.Name(s.id(), volume) }

// announce records in the note that this node is starting to attach the volume. Nothing may be written to the attachment until claim has
// been called. announce sets st.fenced if an earlier attachment was fenced.
func (s *Server) announce(ctx context.Context, st *staging) error {
	s.users.Store(st.handle.Cluster, st.creds)
	notes := st.site.Notes(st.conn)
	old, err := notes.Read(ctx, s.noteName(st.volume))
	if errors.Is(err, fault.Denied) {
		s.cfg.Log.Warn("this node cannot be fenced if it fails, because its Ceph user is not allowed to record volume attachments: "+
			"add the caps listed in docs/reference/ceph-users.md",
			logging.KeyVolume,
			st.volume, logging.KeyError, err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the Ceph object that records this node's attachment of the volume: %w", err)
	}
	if old != nil && old.Value.Fenced != nil && old.Value.Publication != "" && old.Value.Publication == st.publication {
		return fault.New(fault.Precondition, "the volume was forcibly unpublished from this node at %s: publish it to this node again first",
			old.Value.Fenced.Format(time.RFC3339))
	}
	note := fence.NewNote(s.cfg.Driver, s.id(), st.volume, s.boot, st.publication, rand.Text(), time.Now())
	if old != nil && old.Value.Boot == s.boot {
		note.Clients, note.Fenced = old.Value.Clients, old.Value.Fenced
	}
	st.fenced = note.Fenced != nil && len(note.Clients) > 0
	if st.note, err = notes.Write(ctx, s.noteName(st.volume), old, note); err != nil {
		return fmt.Errorf("record in Ceph that the volume is attached: %w", err)
	}
	return nil
}

// claim records the client that will write to the volume from now on. An empty address means that the client is unknown or cannot write.
// claim fails if a controller has unpublished the volume meanwhile, and the caller must then detach the volume.
func (s *Server) claim(ctx context.Context, st *staging, mounter string, client ceph.ClientAddress, isCurrent bool) error {
	if st.note == nil {
		return nil
	}
	note := st.note.Value
	note.Attaching, note.Fenced, note.Clients, note.Unknown, note.Current = "", nil, nil, "", isCurrent
	if client == "" && !st.cap.readOnly() {
		note.Unknown = mounter
	}
	if client != "" {
		note.Clients = []fence.Client{{Address: client, Mounter: mounter}}
	}
	for _, c := range st.note.Value.Clients {
		if c.Address == client || c.Mounter == mounter && (mounter == attach.FuseLoop || mounter == attach.UserFS) {
			continue // an attachment has only one helper process at a time
		}
		if lives, err := s.isClientAlive(ctx, st.volume, c); err != nil || lives {
			note.Clients = append(note.Clients, c) // an earlier mount that pods still use
		}
	}
	var err error
	if st.note, err = st.site.Notes(st.conn).Write(ctx, s.noteName(st.volume), st.note, note); err != nil {
		return fmt.Errorf("record in Ceph that client %s has attached the volume "+
			"(the volume may have been unpublished from this node in the meantime): %w",
			client, err)
	}
	return nil
}

func (s *Server) isClientAlive(ctx context.Context, volume string, c fence.Client) (bool, error) {
	if s.cfg.Driver == storage.CephFS {
		return s.cfg.Directories.Living(ctx, volume, c.Mounter, c.Address)
	}
	return s.cfg.Devices.Living(ctx, volume, c.Mounter, c.Address)
}

// imageClient finds the Ceph client of a device that was just attached. If the machine does not expose the client's address, imageClient
// compares the image's watchers with the list from before the attachment. It picks the only new watcher that has this machine's address.
func (s *Server) imageClient(
	ctx context.Context, st *staging, dev attach.Device, found bool, before []ceph.Watcher,
) (ceph.ClientAddress, error) {
	client, err := s.cfg.Devices.Client(ctx, dev)
	if client != "" || err != nil || st.note == nil || st.cap.readOnly() {
		return client, err // a read-only client sets no watch, and cannot write
	}
	if i := slices.IndexFunc(st.note.Value.Clients, func(c fence.Client) bool { return c.Mounter == dev.Mounter }); found && i >= 0 {
		return st.note.Value.Clients[i].Address, nil // the note already lists the running helper process
	}
	if found {
		before = nil
	}
	own := ownAddresses()
	if self, err := st.conn.Self(ctx); err == nil {
		own[self.Host()] = true
	}
	var mine []ceph.ClientAddress
	ctx, cancel := context.WithTimeout(ctx, watcherTimeout)
	defer cancel()
	images := st.conn.Images(st.context.Pool, st.context.RadosNamespace)
	err = wait.Until(ctx, 200*time.Millisecond, func() (bool, error) {
		_, users, err := usersOf(ctx, images, st.context.Image) // skip controllers: fencing must not blocklist one on this machine
		mine = newLocalWatchers(before, users, own)
		return len(mine) == 1, err
	})
	switch {
	case err == nil:
		return mine[0], nil
	case len(mine) > 1:
		return "", fault.New(fault.Precondition,
			"image %s is open in several clients on this machine (%v), so the node service cannot identify its own client: stop the other clients",
			st.context.Image, mine)
	default:
		return "", fmt.Errorf("find this node's client among the watchers of image %s: %w", st.context.Image, err)
	}
}

// newLocalWatchers returns the new watchers that have one of this machine's addresses.
func newLocalWatchers(before, now []ceph.Watcher, own map[string]bool) []ceph.ClientAddress {
	var list []ceph.ClientAddress
	for _, w := range now {
		client, err := ceph.ParseClient(w.Address)
		if err != nil || !own[client.Host()] || slices.Contains(list, client) {
			continue
		}
		if !slices.ContainsFunc(before, func(b ceph.Watcher) bool { return b.Client == w.Client }) {
			list = append(list, client)
		}
	}
	return list
}

// ownsNote reports whether a note is for a volume of this driver. The RBD and CephFS drivers both clean up this node's notes, but neither
// can see the other's attachments. Notes from earlier versions do not name a driver, so the driver is inferred from the clients' mounter.
// If such a note has no clients, either driver can safely handle it.
func (s *Server) ownsNote(n *fence.Note) bool {
	if n.Driver != "" {
		return n.Driver == s.cfg.Driver
	}
	mounter := n.Unknown
	for _, c := range n.Clients {
		mounter = c.Mounter
	}
	image := mounter == attach.Krbd || mounter == attach.FuseLoop
	return mounter == "" || image == (s.cfg.Driver == storage.RBD)
}

// noteOf reads this node's note of a volume, or returns nil if there is none.
func (s *Server) noteOf(ctx context.Context, volume string) (fence.Store[fence.Note], *fence.Stored[fence.Note], error) {
	handle, err := s.readKnown(volume)
	if err != nil {
		return fence.Store[fence.Note]{}, nil, err
	}
	if v, _ := s.current(volume); v != nil && handle.Cluster == "" {
		handle.Cluster = v.Cluster
	}
	entry, err := s.cfg.Clusters.Cluster(handle.Cluster)
	if err != nil {
		return fence.Store[fence.Note]{}, nil, err
	}
	conn, err := s.connectNoSecrets(ctx, handle.Cluster)
	if err != nil {
		return fence.Store[fence.Note]{}, nil, err
	}
	notes := entry.Notes(conn)
	note, err := notes.Read(ctx, s.noteName(volume))
	return notes, note, err
}

// connectNoSecrets connects to a cluster for a call that carries no secrets. It uses the service's own credentials, or else the credentials
// from the last stage call.
func (s *Server) connectNoSecrets(ctx context.Context, id storage.ClusterID) (ceph.Cluster, error) {
	entry, err := s.cfg.Clusters.Cluster(id)
	if err != nil {
		return nil, err
	}
	creds, err := s.cfg.Clusters.Credentials(id)
	if known, ok := s.users.Load(id); err != nil && ok {
		creds, err = known.(ceph.Credentials), nil //nolint:forcetypeassert // only credentials are stored
	}
	if err != nil {
		return nil, err
	}
	return s.cfg.Dialer.Dial(ctx, entry.Endpoint(), creds)
}

// fencedSince returns when this node was fenced from a volume. It returns nil if it is not fenced, or if the cluster does not respond in
// time.
func (s *Server) fencedSince(ctx context.Context, volume string) *time.Time {
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	_, note, err := s.noteOf(ctx, volume)
	if err != nil || note == nil || note.Value.Boot != s.boot || len(note.Value.Clients) == 0 {
		return nil
	}
	return note.Value.Fenced
}

// settle removes the clients that are gone from the note, and deletes the note once no client is left. The volume is no longer in use, so
// an unresponsive cluster must not block the caller; Sweep retries later.
//
// If the node was fenced within the last hour, the note is kept so that a late stage call fails. A sweep deletes it after that hour. To
// skip this delay after unstaging the volume, pass the zero time.
func (s *Server) settle(ctx context.Context, volume string, now time.Time) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), noteTimeout)
	defer cancel()
	notes, old, err := s.noteOf(ctx, volume)
	if err != nil || old == nil || !s.ownsNote(&old.Value) {
		return err
	}
	note := old.Value
	note.Clients, note.Attaching = nil, ""
	var problem error
	for _, c := range old.Value.Clients {
		if old.Value.Boot != s.boot {
			continue
		}
		lives, err := s.isClientAlive(ctx, volume, c)
		if lives || err != nil {
			note.Clients = append(note.Clients, c)
			problem = errors.Join(problem, err, fault.New(fault.Busy, "client %s is still connected", c.Address))
		}
	}
	if len(note.Clients) > 0 {
		_, err := notes.Write(ctx, s.noteName(volume), old, note)
		return errors.Join(problem, err)
	}
	if at := note.Fenced; at != nil && note.Boot == s.boot && !now.IsZero() && at.After(now.Add(-fencedNoteTTL)) {
		_, err := notes.Write(ctx, s.noteName(volume), old, note)
		time.AfterFunc(at.Add(fencedNoteTTL).Sub(now), func() { s.unsettled.Store(true) })
		return err
	}
	return notes.Remove(ctx, old)
}

// settleLater calls settle. If that fails, it schedules a Sweep to retry.
func (s *Server) settleLater(ctx context.Context, volume string, now time.Time) {
	if err := s.settle(ctx, volume, now); err != nil {
		s.cfg.Log.Info("cannot record in Ceph that the volume was detached; will retry", logging.KeyVolume, volume, logging.KeyError, err)
		s.unsettled.Store(true)
	}
}

// Run cleans up the notes of volumes that this node no longer uses, until ctx is done.
func (s *Server) Run(ctx context.Context) error {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	s.unsettled.Store(true) // an earlier process may have left notes that need cleanup
	users := s.ownUsers()
	for {
		// The sweep connects with a renewed key. That closes the old key's connection, which the operator waits for before it removes the key.
		if now := s.ownUsers(); !slices.Equal(now, users) {
			users = now
			s.unsettled.Store(true)
		}
		if s.unsettled.Swap(false) {
			if err := s.Sweep(ctx); err != nil && ctx.Err() == nil {
				s.cfg.Log.Debug("cannot check in Ceph which volumes are recorded as attached to this node; will retry", logging.KeyError, err)
				s.unsettled.Store(true)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// ownUsers lists the service's Ceph user for each cluster.
func (s *Server) ownUsers() (users []string) {
	clusters, _ := s.cfg.Clusters.Clusters() // Sweep reports the errors
	for _, c := range clusters {
		creds, _ := s.cfg.Clusters.Credentials(c.ID)
		users = append(users, creds.User)
	}
	return users
}

// Sweep checks all notes of this node once.
func (s *Server) Sweep(ctx context.Context) error {
	clusters, err := s.cfg.Clusters.Clusters()
	if err != nil {
		return err
	}
	var problems []error
	for _, c := range clusters {
		conn, err := s.connectNoSecrets(ctx, c.ID)
		if err != nil {
			problems = append(problems, err)
			continue
		}
		list, err := c.Notes(conn).List(ctx, fence.Prefix(s.id()))
		problems = append(problems, err)
		for _, note := range list {
			if h, err := s.readID(note.Value.Volume); err == nil && h.Cluster == c.ID && s.ownsNote(&note.Value) {
				problems = append(problems, s.sweepNote(ctx, &note.Value))
			}
		}
	}
	return errors.Join(problems...)
}

func (s *Server) sweepNote(ctx context.Context, note *fence.Note) error {
	unlock, err := s.locks.Lock(ctx, note.Volume)
	if err != nil {
		return err
	}
	defer unlock()
	v, err := s.current(note.Volume)
	if err != nil || v != nil {
		return err // the volume is staged
	}
	// During a rolling restart, the earlier process may still be attaching.
	if note.Attaching != "" && note.Boot == s.boot && time.Since(note.Since) < attachTimeout {
		return fault.New(fault.Busy, "volume %s is being attached, or was attached a moment ago", note.Volume)
	}
	return s.settle(ctx, note.Volume, time.Now())
}
