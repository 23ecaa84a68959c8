package keyrotation

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Files names the places in which a machine stores its secrets.
type Files struct {
	Dir            string // the data directory
	CA             string // the CA's directory. Its siblings are the directories of the services' certificates
	Member         string // the directory of the supervisor's certificate; "" unless the machine is a member
	CoordinatorKey string
	ListedKey      string // the machine's NextKey in its roster; only Switch uses it
}

// Switch gives the machine's files the new secrets if a rotation was committed, and reports whether it did. The caller must have started
// no daemon, and must issue the missing certificates afterwards. stopAll stops the daemons of earlier supervisors. An interrupted call can
// be repeated.
func Switch(f Files, stopAll func() error) (bool, error) {
	j, err := f.journal()
	if err == nil && j.isOpen() {
		f.removeLeftovers()
	}
	if err != nil || j.Stage != Committed {
		return false, err
	}
	// The files come first, because an agent that the user has started may restart an OSD at any time.
	if err := errors.Join(f.replaceKeys(j), f.replaceCA(j), f.switchMemberKey()); err != nil {
		return false, fmt.Errorf("store the new keys: %w", err)
	}
	if err := stopAll(); err != nil {
		return false, fmt.Errorf("stop the daemons that have the old keys: %w", err)
	}
	j.Stage = Switched
	return true, j.write(f.Dir)
}

// removeLeftovers deletes the temporary files of writes that a crash has interrupted, because they may have secrets. Nothing reads them, so
// a failure must not keep the machine from starting.
func (f Files) removeLeftovers() {
	for dir, patterns := range map[string][]string{f.Dir: {"keys/*", "mon.*/keyring"}, filepath.Dir(f.CA): {"*", "*/*"}} {
		for _, pattern := range patterns {
			names, _ := fs.Glob(os.DirFS(dir), pattern)
			for _, name := range names {
				leftovers, _ := durable.Leftovers(filepath.Join(dir, name))
				for _, path := range leftovers {
					_ = os.Remove(path)
				}
			}
		}
	}
}

// journal reads the machine's journal. One that was copied from another machine may be ahead of this machine's files.
func (f Files) journal() (Journal, error) {
	j, err := readJournal(f.Dir)
	if j.Stage == Switched {
		if ca, _ := pki.ReadCA(f.CA); !bytes.Equal(ca.Cert, j.CA.Cert) { // Switch also repairs an unreadable CA
			j.Stage = Committed
		}
	}
	return j, err
}

// HasSwitched reports whether the machine's files have the keys of the rotation with this ID.
func (f Files) HasSwitched(id string) bool {
	j, err := f.journal()
	return err == nil && state{ID: j.ID, Stage: j.Stage}.hasSwitched(id)
}

// CheckSettled refuses while the secrets in the machine's files are about to be replaced, so that no new machine gets them.
func (f Files) CheckSettled() error {
	j, err := f.journal()
	if j.Stage == Prepared || j.Stage == Committed {
		return fault.New(fault.Busy, "a key rotation is in progress or was interrupted: finish it with `holdfast keys rotate`")
	}
	return err
}

func (f Files) replaceKeys(j Journal) error {
	paths := config.Paths{Dir: f.Dir}
	keyrings := []string{paths.BootKeyring()}
	entries, err := os.ReadDir(paths.Keys())
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == ".keyring" {
			keyrings = append(keyrings, filepath.Join(paths.Keys(), entry.Name()))
		}
	}
	stores, unread := os.ReadDir(f.Dir)
	for _, store := range stores {
		if isMonitor, _ := filepath.Match("mon.*", store.Name()); isMonitor { // a monitor reads its key only from its store's directory
			keyrings = append(keyrings, filepath.Join(f.Dir, store.Name(), "keyring"))
		}
	}
	errs := []error{err, unread}
	for _, path := range keyrings {
		old, err := os.ReadFile(path)
		if err == nil {
			err = durable.WriteIfChanged(path, config.ReplaceKeys(old, j.Keys), 0o600)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	if key, exists := j.Keys[config.Coordinator]; exists {
		errs = append(errs, durable.WriteIfChanged(f.CoordinatorKey, []byte(key+"\n"), 0o600))
	}
	return errors.Join(errs...)
}

// replaceCA deletes the certificates of the old CA. Only the supervisor's port keeps trusting that CA, for the machines that have not
// switched. That port also requires a key of the roster, so a certificate of the old CA is not enough.
func (f Files) replaceCA(j Journal) error {
	if err := pki.WriteCA(f.CA, j.CA); err != nil {
		return err
	}
	entries, err := os.ReadDir(filepath.Dir(f.CA))
	errs := []error{err}
	for _, entry := range entries {
		dir := filepath.Join(filepath.Dir(f.CA), entry.Name())
		if !entry.IsDir() || dir == f.CA {
			continue
		}
		errs = append(errs, pki.Discard(dir))
		if dir != f.Member {
			errs = append(errs, pki.TrustOnly(dir, j.CA.Cert))
		}
	}
	return errors.Join(errs...)
}

// trust makes the supervisor's port trust exactly the current CA and the further one, which may be nil.
func (f Files) trust(further []byte) error {
	if f.Member == "" {
		return nil
	}
	ca, err := pki.ReadCA(f.CA)
	if err != nil {
		return err
	}
	return pki.TrustOnly(f.Member, slices.Concat(ca.Cert, further))
}
