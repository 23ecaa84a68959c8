package notify

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// DirName is the subdirectory of the data directory that has the targets and their state.
const DirName = "notify"

const targetSuffix = ".target"

// Directory is the Store of a single machine. The CLI writes one file per target, and only the supervisor writes the state.
type Directory struct {
	DataDir string
	Site    Site
}

// MachineName returns the name by which messages identify a single machine.
func MachineName() string {
	name, _ := os.Hostname()
	return cmp.Or(name, "localhost")
}

// targetFile is the stored form of a target.
type targetFile struct {
	Settings
	Password string `json:"password,omitempty"`
	URL      string `json:"url,omitempty"`
	Token    string `json:"token,omitempty"`
}

func (d Directory) path(name string) string { return filepath.Join(d.DataDir, DirName, name) }

// Targets implements Store.
func (d Directory) Targets(context.Context) (list []Target, err error) {
	entries, err := os.ReadDir(d.path(""))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the notification targets: %w", err)
	}
	for _, entry := range entries {
		name, found := strings.CutSuffix(entry.Name(), targetSuffix)
		if !found || CheckName(name) != nil {
			continue
		}
		data, err := os.ReadFile(d.path(entry.Name()))
		if errors.Is(err, fs.ErrNotExist) { // removed meanwhile
			continue
		}
		t := d.decodeTarget(name, data)
		t.Err = cmp.Or(err, t.Err)
		list = append(list, t)
	}
	return list, nil
}

// Target returns fault.NotFound if there is no target of that name.
func (d Directory) Target(ctx context.Context, name string) (Target, error) {
	all, err := d.Targets(ctx)
	t, found := find(all, name)
	if err == nil && !found {
		err = errNoTarget(name, d.Site)
	}
	return t, err
}

func (d Directory) decodeTarget(name string, data []byte) Target {
	var f targetFile
	var err error
	if json.Unmarshal(data, &f) != nil { // the decoder's error may quote a secret
		err = fault.New(fault.Invalid, "%s is damaged: remove the notification target, and add it again", d.path(name+targetSuffix))
	}
	return Target{
		Name: name, Settings: f.Settings, Err: err,
		Password: storage.NewSecret(f.Password), URL: storage.NewSecret(f.URL), Token: storage.NewSecret(f.Token),
	}
}

func (d Directory) writeTarget(name string, data []byte) error {
	if err := d.create(); err != nil {
		return err
	}
	if err := durable.WriteFile(d.path(name+targetSuffix), data, 0o600); err != nil {
		return fmt.Errorf("store the target %s: %w", name, err)
	}
	return nil
}

// Load implements Store.
func (d Directory) Load(context.Context) ([]byte, error) {
	data, err := os.ReadFile(d.path("state.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// Save implements Store.
func (d Directory) Save(_ context.Context, data []byte) error {
	if err := d.create(); err != nil { // the user may have deleted it
		return err
	}
	return durable.WriteFile(d.path("state.json"), data, 0o600)
}

// Statuses describes the targets from the stored state, so it needs no supervisor.
func (d Directory) Statuses(ctx context.Context) ([]Status, error) {
	targets, err := d.Targets(ctx)
	if err != nil {
		return nil, err
	}
	data, err := d.Load(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the state of notifications: %w", err)
	}
	records, _ := decodeState(data) // the supervisor replaces a damaged state
	list := []Status{}
	for _, t := range targets {
		var o outbox
		if r := records[t.Name]; r != nil {
			o = r.outbox
		}
		if t.Err == nil {
			t.Err = t.Validate()
		}
		list = append(list, o.status(t))
	}
	return list, nil
}

// Add stores a target. It returns fault.Exists if the name is taken, unless replace is set. A replaced target keeps its queued messages.
func (d Directory) Add(ctx context.Context, t Target, replace, dryRun bool) (Status, error) {
	status := new(outbox).status(t)
	if err := t.Validate(); err != nil {
		return status, err
	}
	all, err := d.Targets(ctx)
	switch _, exists := find(all, t.Name); {
	case err != nil:
		return status, err
	case exists && !replace:
		return status, fault.Advise(fault.New(fault.Exists, "the notification target %s already exists", t.Name), "edit-target",
			": choose another name, or change it with --replace")
	case !exists && len(all) >= maxTargets:
		return status, fault.New(fault.Exhausted, "there are already %d notification targets: remove one first", maxTargets)
	case dryRun:
		return status, nil
	}
	data, err := json.Marshal(targetFile{t.Settings, t.Password.Reveal(), t.URL.Reveal(), t.Token.Reveal()}) //nolint:gosec // mode 0600
	if err != nil {
		return status, fmt.Errorf("encode the target %s: %w", t.Name, err)
	}
	if err := d.writeTarget(t.Name, data); err != nil {
		return status, err
	}
	d.reloadSupervisor(ctx)
	return status, nil
}

// Remove deletes a target with its secrets, and returns its last status. The supervisor discards the queued messages.
func (d Directory) Remove(ctx context.Context, name string, dryRun bool) (Status, error) {
	list, err := d.Statuses(ctx)
	if err != nil {
		return Status{}, err
	}
	for _, s := range list {
		if s.Name != name {
			continue
		}
		if dryRun {
			return s, nil
		}
		if err := errors.Join(os.Remove(d.path(name+targetSuffix)), durable.SyncDir(d.path(""))); err != nil {
			return s, fmt.Errorf("remove the target %s: %w", name, err)
		}
		d.reloadSupervisor(ctx)
		return s, nil
	}
	return Status{}, errNoTarget(name, d.Site)
}

// IsOwn reports whether the directory contains only Holdfast's files.
func (d Directory) IsOwn() bool {
	entries, err := os.ReadDir(d.path(""))
	return err == nil && !slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return !strings.HasSuffix(e.Name(), targetSuffix) && e.Name() != "state.json" && !strings.HasPrefix(e.Name(), ".") // "." marks temp files
	})
}
