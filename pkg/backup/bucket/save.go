package bucket

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// Source is a bucket to back up.
type Source struct {
	Objects  Objects
	Settings Settings
	// Dir is an empty directory, which only this user can read. After a kill, see Unmount.
	Dir string
	// Spool is 0 if the process may mount with FUSE. Otherwise objects pass through Dir, that many bytes or one object at a time.
	Spool storage.Bytes
}

// state is what the newest snapshot of a backup has of an object.
type state int8

const (
	wanted state = iota // nothing that can be used
	stored
	gone // the object was deleted during the backup
)

// object has only what the files need; see shelf.
type object struct {
	key, path, etag string
	size            int64
	modified        int64 // the file's time, in nanoseconds
	record          slot
	state           state
	wasRead         bool
	interruptions   int8
}

// stage shows objects to restic as the files in backup.DataDir.
type stage interface {
	// show runs restic while the directory has all stored objects, and some wanted ones, which become stored.
	show(ctx context.Context, run func() (restic.Summary, error)) error
}

// saver performs one backup.
type saver struct {
	Source
	backup.Production

	objects []*object // in the order of their keys
	shelf   *shelf
	// sampled has the keys whose first bytes are wanted for a test.
	sampled map[string]bool
	copies  atomic.Int64 // that have started

	mu      sync.Mutex // for samples, and for the objects while restic runs
	samples map[string][]byte
}

// Save is a backup.Producer.
func (source Source) Save(ctx context.Context, p backup.Production) (made backup.Produced, err error) {
	s := &saver{Source: source, Production: p, sampled: map[string]bool{}, samples: map[string][]byte{}}
	if s.shelf, err = newShelf(s.Dir); err != nil {
		return made, err
	}
	defer s.shelf.file.Close()
	defer func() { err = errors.Join(err, s.clean()) }()
	settings, _ := json.MarshalIndent(s.Settings, "", "  ") //nolint:errchkjson // it has only strings and numbers
	if err := cmp.Or(os.Mkdir(s.dataDir(), 0o700), os.WriteFile(filepath.Join(s.Dir, SettingsFile), settings, 0o600)); err != nil {
		return made, err
	}
	if err := s.list(ctx); err != nil {
		return made, err
	}
	if made.ReadAll, err = s.compare(ctx); err != nil {
		return made, err
	}
	if err = s.write(ctx); errors.Is(err, errMisread) {
		made.ReadAll, s.Parent = err.Error(), ""
		for _, o := range s.objects {
			o.state = wanted
		}
		err = s.write(ctx)
	}
	if err == nil {
		err = s.confirmDeletions(ctx)
	}
	for _, o := range s.objects {
		if o.state == stored {
			made.Files, made.Size = made.Files+1, made.Size+storage.Bytes(o.size)
		}
		if o.state == stored && !o.wasRead {
			made.Unchanged++
		}
	}
	made.Samples = s.samples
	return made, err
}

// confirmDeletions fails if the bucket still lists an object that could not be found. Such an object is lost, and a good backup without it
// would let the older backups expire that have it.
func (s *saver) confirmDeletions(ctx context.Context) error {
	if !slices.ContainsFunc(s.objects, func(o *object) bool { return o.state == gone }) {
		return nil
	}
	var lost []string
	err := s.Objects.List(ctx, func(listed s3.Object) {
		i, found := find(s.objects, listed.Key)
		if found && s.objects[i].state == gone && listed.Modified.UnixNano() <= s.objects[i].modified {
			lost = append(lost, listed.Key)
		}
	})
	if err != nil || len(lost) == 0 {
		return err
	}
	return fault.New(fault.Precondition, "the gateway lists %s that it cannot find, such as %q: upload each one again, for example "+
		"from an earlier backup, or exclude its key from the backups", plural.Count(len(lost), "object"), lost[0])
}

func (s *saver) dataDir() string { return filepath.Join(s.Dir, backup.DataDir) }

func (s *saver) list(ctx context.Context) error {
	const report = 5000
	err := s.Objects.List(ctx, func(o s3.Object) {
		if !s.Options.ExcludesBelow(o.Key) {
			s.objects = append(s.objects, &object{key: o.Key, etag: o.ETag, size: o.Size, modified: o.Modified.UnixNano()})
		}
		if len(s.objects)%report == 0 {
			s.Progress(backup.Progress{Step: backup.Scanning, Done: storage.Bytes(len(s.objects))})
		}
	})
	slices.SortFunc(s.objects, func(a, b *object) int { return strings.Compare(a.key, b.key) })
	s.objects = slices.CompactFunc(s.objects, func(a, b *object) bool { return a.key == b.key })
	assignPaths(s.objects)
	return err
}

// compare finds the objects that the parent has. Their metadata and tags are read again, because those change without the ETag.
func (s *saver) compare(ctx context.Context) (readAll string, err error) {
	if s.Parent != "" {
		err = readList(ctx, s.Repository, s.Parent, func(old record) error {
			i, found := find(s.objects, old.Key)
			if !found || s.objects[i].path != old.path() {
				return nil
			}
			// restic skips a file that has the parent's size and time. Two versions can be stored within a millisecond.
			if o, before := s.objects[i], old.Modified.UnixNano(); o.etag == old.ETag && o.size == old.Size {
				o.state, o.modified = stored, before
			} else {
				o.modified = max(o.modified, before+int64(time.Millisecond))
			}
			return nil
		})
	}
	if err != nil {
		readAll, s.Parent = "the last backup's list of objects cannot be read: "+err.Error(), ""
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	for i, o := range s.objects {
		if s.Parent == "" {
			o.state = wanted
		}
		if o.state == stored && ctx.Err() == nil {
			group.Go(func() error { return s.refresh(ctx, o) })
		}
		if i%1000 == 999 && s.Parent != "" {
			s.Progress(backup.Progress{Step: backup.Comparing, Done: storage.Bytes(i + 1)})
		}
	}
	err = group.Wait()
	s.chooseSamples()
	return readAll, err
}

func (s *saver) refresh(ctx context.Context, o *object) error {
	now, err := s.Objects.Head(ctx, o.key)
	switch {
	case err == nil && now.ETag == o.etag && now.Size == o.size:
		return s.remember(o, now)
	case err == nil || errors.Is(err, fault.NotFound): // the response is the same for a deleted object and a deleted bucket
		o.renew()
		return nil
	}
	return err
}

// renew makes restic read an object, whatever a snapshot has at its path.
func (o *object) renew() { o.state, o.modified = wanted, o.modified+int64(time.Millisecond) }

// remember marks a version as the one that the backup has.
func (s *saver) remember(o *object, version s3.Object) error {
	r := record{Object: version}
	r.Modified = time.Unix(0, o.modified).UTC()
	if o.path != o.key {
		r.File = o.path
	}
	at, err := s.shelf.put(r)
	s.mu.Lock()
	defer s.mu.Unlock()
	o.record, o.state, o.etag, o.size = at, stored, version.ETag, version.Size
	return err
}

// chooseSamples prefers the objects that are read anyway, and leaves out long paths, because a backup's tags name them.
func (s *saver) chooseSamples() {
	const maxPath, maxExtra = 255, 64 << 10
	for _, kind := range []state{wanted, stored} {
		for _, i := range rand.Perm(len(s.objects)) { //nolint:gosec // the choice need not be secret
			if len(s.sampled) == backup.SampleCount {
				return
			}
			if o := s.objects[i]; o.state == kind && len(o.path) <= maxPath && (kind == wanted || len(s.sampled) == 0 || o.size <= maxExtra) {
				s.sampled[o.key] = true
			}
		}
	}
}

// sampleUnread reads the samples that restic has skipped.
func (s *saver) sampleUnread(ctx context.Context) {
	for key := range s.sampled {
		i, _ := find(s.objects, key)
		if o := s.objects[i]; o.state == stored && !o.wasRead {
			if now, body, err := s.Objects.Get(ctx, key); err == nil {
				if head, err := io.ReadAll(io.LimitReader(body, int64(backup.SampleSize))); err == nil && now.ETag == o.etag {
					s.samples[o.path] = head
				}
				_ = body.Close() // nothing was written
			}
		}
	}
}

// maxInterruptions limits how often an object may be replaced while its connection is broken.
const maxInterruptions = 3

// copy writes one version of an object, and updates its state. If that is not stored afterwards, the bytes are of no use.
func (s *saver) copy(ctx context.Context, o *object, to io.Writer) error {
	s.copies.Add(1)
	var head bytes.Buffer
	version, body, err := s.Objects.Get(ctx, o.key)
	isDeleted := errors.Is(err, fault.NotFound)
	if err == nil {
		if s.sampled[o.key] {
			_, err = io.Copy(io.MultiWriter(to, &head), io.LimitReader(body, int64(backup.SampleSize)))
		}
		if err == nil {
			_, err = io.Copy(to, body)
		}
		_ = body.Close() // nothing was written
	}
	if err == nil {
		err = s.remember(o, version)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.samples, o.path)
	o.wasRead = true
	switch {
	case isDeleted:
		o.state = gone
	case (errors.Is(err, fault.NotFound) || errors.Is(err, fault.Precondition)) && o.interruptions < maxInterruptions:
		o.interruptions++
		o.renew()
	case errors.Is(err, fault.Denied) || errors.Is(err, fault.Invalid):
		return fmt.Errorf("%w; exclude an object that has an encryption key of its own, or that its owner does not share", err)
	case err != nil:
		return err
	case s.sampled[o.key]:
		s.samples[o.path] = head.Bytes()
	}
	return nil
}

// errMisread is returned if restic has stored the placeholder of an unchanged object, or has skipped a changed one.
var errMisread = errors.New("restic has not recognised which objects are unchanged")

// write runs restic until a snapshot has all objects and their list. Each snapshot is the parent of the next.
func (s *saver) write(ctx context.Context) (err error) {
	var shown stage = mounted{s}
	if s.Spool > 0 {
		shown = &spool{saver: s}
	}
	for isComplete := false; !isComplete && err == nil; {
		err = shown.show(ctx, func() (summary restic.Summary, err error) {
			from := restic.Source{Dir: s.Dir, Name: backup.DataDir, Parent: s.Parent, IgnoreInodes: true}
			s.mu.Lock()
			if !slices.ContainsFunc(s.objects, func(o *object) bool { return o.state == wanted }) {
				from.Also, err = []string{SettingsFile, ListFile}, s.writeList()
			}
			s.mu.Unlock()
			if err != nil {
				return summary, fmt.Errorf("write the list of objects: %w", err)
			}
			before := s.copies.Load()
			if summary, err = s.Write(ctx, from); errors.Is(err, restic.ErrUnreadable) && s.Parent != "" {
				return summary, errMisread // restic reports that the repository has lost the data of an unchanged file
			}
			s.Parent, isComplete = summary.Snapshot, from.Also != nil && s.copies.Load() == before // otherwise the list is outdated
			summary.Files -= int64(len(from.Also))
			return summary, err
		})
	}
	if err == nil {
		s.sampleUnread(ctx)
	}
	return err
}

// writeList needs mu. It also renews the time of SettingsFile, so that restic counts only objects as unchanged.
func (s *saver) writeList() error {
	file, err := os.OpenFile(filepath.Join(s.Dir, ListFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(file) // it keeps its first error for Flush
	for _, o := range s.objects {
		if o.state == stored && err == nil {
			var line []byte
			line, err = s.shelf.line(o.record)
			_, _ = out.Write(line)
		}
	}
	return errors.Join(err, out.Flush(), file.Close(), os.Chtimes(filepath.Join(s.Dir, SettingsFile), time.Time{}, time.Now()))
}

func (s *saver) clean() error {
	return errors.Join(os.RemoveAll(s.dataDir()), os.Remove(filepath.Join(s.Dir, SettingsFile)), os.RemoveAll(filepath.Join(s.Dir, ListFile)))
}
