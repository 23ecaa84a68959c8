// Package bucket backs S3 buckets up, and restores them. Machines and Kubernetes Jobs share it.
//
// A backup has each object as a file in backup.DataDir, ListFile with the keys and their metadata, and SettingsFile. DESIGN.md of package
// backup explains how restic comes to read only the changed objects.
package bucket

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// The files next to backup.DataDir.
const (
	ListFile     = "objects.jsonl" // one record on each line, in the order of the keys
	SettingsFile = "bucket.json"
)

// workers is the number of requests that the gateway gets at once.
const workers = 8

// Objects are the calls of s3.Client that a backup and a restore need.
type Objects interface {
	List(ctx context.Context, each func(s3.Object)) error
	Head(ctx context.Context, key string) (s3.Object, error)
	Get(ctx context.Context, key string) (s3.Object, io.ReadCloser, error)
	Add(ctx context.Context, o s3.Object, data io.Reader) error
	AbortLeftUploads(ctx context.Context) error
}

// record is an object in a backup. Modified is exactly its file's time.
type record struct {
	s3.Object

	// File is set unless the key is also the path below backup.DataDir.
	File string `json:"file,omitempty"`
}

func (r record) path() string { return cmp.Or(r.File, r.Key) }

// stream runs a writer and its reader. It returns the error of the one that has failed first.
func stream(ctx context.Context, write func(context.Context, io.Writer) error, read func(io.Reader) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	out, in := io.Pipe()
	var writer sync.WaitGroup
	writer.Go(func() {
		err := write(ctx, in)
		if err != nil {
			stop(err)
		}
		_ = in.CloseWithError(err)
	})
	err := read(out)
	if err == nil {
		_, err = io.Copy(io.Discard, out)
	}
	if err != nil {
		stop(err)
	}
	_ = out.Close()
	writer.Wait()
	return context.Cause(ctx)
}

// readList passes on the records of a backup.
func readList(ctx context.Context, repo restic.Repository, id string, each func(record) error) error {
	return stream(ctx, func(ctx context.Context, to io.Writer) error { return repo.Dump(ctx, id, "/"+ListFile, to) },
		func(from io.Reader) error { return decodeList(from, each) })
}

// maxRecord is more than S3 allows for a key with its metadata and tags.
const maxRecord = 1 << 20

func decodeList(from io.Reader, each func(record) error) error {
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, maxRecord)
	for lines.Scan() {
		var r record
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil || r.Key == "" || r.Size < 0 {
			return cmp.Or(lines.Err(), restic.Damaged("the backup's list of objects has a line that cannot be read"))
		}
		if err := each(r); err != nil {
			return err
		}
	}
	return lines.Err()
}

// shelf keeps records in a file without a name, because the metadata of a million objects would not fit into memory.
type shelf struct {
	file *os.File

	mu  sync.Mutex
	end int64
}

// slot is the place of a record on a shelf.
type slot struct{ offset, length int64 }

func newShelf(dir string) (*shelf, error) {
	file, err := os.CreateTemp(dir, "records-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &shelf{file: file}, nil
}

func (s *shelf) put(r record) (slot, error) {
	line, err := json.Marshal(r)
	s.mu.Lock()
	at := slot{s.end, int64(len(line) + 1)}
	s.end += at.length
	s.mu.Unlock()
	if err == nil {
		_, err = s.file.WriteAt(append(line, '\n'), at.offset)
	}
	return at, err
}

// line returns a record as ListFile has it.
func (s *shelf) line(at slot) ([]byte, error) {
	line := make([]byte, at.length)
	_, err := s.file.ReadAt(line, at.offset)
	return line, err
}
