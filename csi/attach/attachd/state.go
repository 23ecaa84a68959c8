package attachd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// record is the content of StateDir/<id>/state.json. It contains no key.
type record struct {
	Spec     Spec    `json:"spec"`
	Process  process `json:"process"`
	Client   string  `json:"client,omitempty"` // ceph-fuse's client address, recorded once the mount exists
	Device   string  `json:"device,omitempty"` // "major:minor" of the mount; all its bind mounts share the number
	Stopping bool    `json:"stopping,omitempty"`
	Current  bool    `json:"current,omitempty"` // see Status
}

func (k *server) dir(id string) string { return filepath.Join(k.cfg.StateDir, id) }

// target returns the file or directory that the helper mounts on.
func (k *server) target(s Spec) string {
	if s.Kind == KindCephFS {
		return filepath.Join(k.dir(s.ID), "mnt")
	}
	return filepath.Join(k.dir(s.ID), "image")
}

func (k *server) save(r record) error {
	r.Spec.Key, r.Spec.Passphrase = "", ""
	if err := document.RewriteFile(filepath.Join(k.dir(r.Spec.ID), "state.json"), r, 0o600); err != nil {
		return fmt.Errorf("save state of %s: %w", r.Spec.ID, err)
	}
	return nil
}

func (k *server) load(id string) (record, error) {
	if !idPattern.MatchString(id) {
		return record{}, fault.New(fault.Invalid, "the attachment ID must be 8 to 32 hex digits, not %q", id)
	}
	data, err := os.ReadFile(filepath.Join(k.dir(id), "state.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return record{}, fault.New(fault.NotFound, "attachment %s does not exist", id)
	}
	if err != nil {
		return record{}, fmt.Errorf("read state of %s: %w", id, err)
	}
	var r record
	if err := json.Unmarshal(data, &r); err != nil || r.Spec.ID != id {
		// A machine crash left the file incomplete, so the helper cannot be running.
		return record{Spec: Spec{ID: id}}, nil
	}
	if r.Process.PID == 0 {
		if p, ok := find(program(r.Spec.Kind), k.dir(id)); ok {
			r.Process = p
		}
	}
	return r, nil
}

// records returns all readable records.
func (k *server) records() []record {
	entries, _ := os.ReadDir(k.cfg.StateDir)
	var list []record
	for _, e := range entries {
		if e.IsDir() && idPattern.MatchString(e.Name()) {
			if r, err := k.load(e.Name()); err == nil {
				list = append(list, r)
			}
		}
	}
	return list
}

// unmountAll removes every mount from path, including those of a dead FUSE process.
func unmountAll(path string) error {
	for range 16 {
		err := unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
		switch {
		case errors.Is(err, unix.EINVAL), errors.Is(err, unix.ENOENT): // nothing is mounted at the path
			return nil
		case err != nil:
			return fmt.Errorf("unmount %s: %w", path, err)
		}
	}
	return fault.New(fault.Busy, "unmount %s: the path is still mounted", path)
}

// tail returns the end of a helper's log, for messages.
func tail(path string) string {
	data, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	if len(data) > 600 {
		data = data[len(data)-600:]
	}
	return strings.TrimSpace(strings.ToValidUTF8(string(data), ""))
}
