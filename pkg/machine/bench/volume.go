package bench

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// volumeTimeout limits the creation and the removal of the volume.
const volumeTimeout = 5 * time.Minute

// volume is the right to use the temporary volume of a data directory.
type volume struct {
	dir  string
	lock *filelock.File
	csi  *csiclient.Client
}

// record identifies the temporary volume.
type record struct {
	Name string        `json:"name"`
	Size storage.Bytes `json:"size_bytes"`
	ID   string        `json:"id,omitempty"` // "" until it is created
}

func runFile(dir, name string) string { return filepath.Join(config.Paths{Dir: dir}.Run(), name) }
func recordFile(dir string) string    { return runFile(dir, "bench.json") }
func (v volume) device() string       { return runFile(v.dir, "bench.device") }

func claimVolume(dir string) (v volume, err error) {
	v.dir = dir
	if v.csi, err = csiclient.Open(dir); err != nil {
		return v, err
	}
	if v.lock, err = filelock.Open(runFile(dir, "bench.lock"), os.O_CREATE|os.O_RDWR, 0o600); err != nil {
		v.csi.Close()
		return v, fmt.Errorf("open the lock of the benchmark: %w", err)
	}
	if err = v.lock.TryLock(filelock.Exclusive); err != nil {
		v.close()
	}
	if errors.Is(err, fault.Busy) {
		return v, fault.New(fault.Busy, "another benchmark runs on this machine, or its volume is being removed: try again in a minute")
	}
	return v, err
}

func (v volume) close() {
	v.csi.Close()
	_ = v.lock.Close() // nothing was written to it
}

// RemoveLeftover removes the volume of a benchmark that was killed. It does nothing while a benchmark runs.
func RemoveLeftover(ctx context.Context, dir string) error {
	if _, err := os.Stat(recordFile(dir)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	v, err := claimVolume(dir)
	if errors.Is(err, fault.Busy) {
		return nil
	} else if err != nil {
		return err
	}
	defer v.close()
	return v.remove(ctx)
}

// create creates and attaches the volume, after it has removed that of an earlier benchmark.
func (v volume) create(ctx context.Context, size storage.Bytes) error {
	if err := v.remove(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, volumeTimeout)
	defer cancel()
	r := record{Name: "holdfast-bench-" + strings.ToLower(rand.Text()[:10]), Size: size}
	if err := v.save(r); err != nil {
		return err
	}
	created, err := v.ensure(ctx, r)
	if err != nil {
		return err
	}
	return v.csi.Mount(ctx, created, csiclient.MountOptions{Target: v.device(), Block: true, Temporary: true})
}

// ensure creates the volume unless its ID is known. The CSI service continues a creation whose caller has exited, so a volume that is not
// listed may still appear. Repeating the request is the only way to wait for it.
func (v volume) ensure(ctx context.Context, r record) (csiclient.Volume, error) {
	if r.ID != "" {
		return csiclient.Volume{Name: r.Name, ID: r.ID, Driver: storage.RBD}, nil
	}
	created, err := v.csi.Create(ctx, csiclient.Request{Name: r.Name, Driver: storage.RBD, Bytes: r.Size, Block: true})
	if err != nil {
		return created, err
	}
	r.ID = created.ID
	return created, v.save(r)
}

func (v volume) save(r record) error {
	text, err := json.Marshal(r)
	if err == nil {
		err = durable.WriteFile(recordFile(v.dir), text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("record the temporary volume: %w", err)
	}
	return nil
}

// remove deletes the recorded volume, if there is one. It can be repeated after an interruption.
func (v volume) remove(ctx context.Context) error {
	var r record
	text, err := os.ReadFile(recordFile(v.dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w; delete that file, and the volume whose name starts with holdfast-bench", recordFile(v.dir), err)
	}
	ctx, cancel := context.WithTimeout(ctx, volumeTimeout)
	defer cancel()
	created, err := v.ensure(ctx, r)
	if err == nil {
		err = v.csi.Unmount(ctx, created, "")
	}
	if err == nil || created.ID != "" && errors.Is(err, fault.NotFound) {
		err = v.csi.Delete(ctx, created)
	}
	if isRefused := created.ID == "" && errors.Is(err, fault.Invalid); err != nil && !isRefused { // an invalid request has created nothing
		return fmt.Errorf("remove the temporary volume %s: %w", r.Name, err)
	}
	return os.Remove(recordFile(v.dir))
}
