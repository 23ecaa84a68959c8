package smart

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Again sets the delay before a second check, which must confirm any unreadable sectors. Confirmation is needed because some healthy
// SSDs briefly report an unreadable sector (smartmontools' drivedb.h, Crucial MX500).
const Again = 5 * time.Minute

// Look holds the result of one health check of a disk, combined with the results of earlier checks.
type Look struct {
	Health

	// PendingSince is the time since which every check has found unreadable sectors; zero if there are none.
	PendingSince time.Time `json:"pending_since,omitzero"`
}

// Doubtful reports whether a second check is due to confirm unreadable sectors.
func (l Look) Doubtful(now time.Time) bool {
	return !l.PendingSince.IsZero() && l.Known() != Failing && now.Sub(l.PendingSince) >= Again
}

// Known returns the disk's state, or its last reported state if it is now asleep or not responding.
func (h Health) Known() State {
	if h.Last != "" {
		return h.Last
	}
	return h.State
}

// unconfirmedMessage returns the message for unreadable sectors that are not yet confirmed.
func unconfirmedMessage(sectors int64) string {
	return fmt.Sprintf("the disk reports %d unreadable sectors: a second check in a few minutes will verify this", sectors)
}

// Follow combines a disk's current health with the result of the previous check.
func (h Health) Follow(last Look, now time.Time) Look {
	if h.State == Asleep || h.State == Unknown && h.Pending <= 0 {
		return h.withLastKnown(last)
	}
	if h.Pending <= 0 {
		return Look{Health: h}
	}
	l := Look{Health: h, PendingSince: last.PendingSince}
	if l.PendingSince.IsZero() {
		l.PendingSince = now
	}
	if now.Sub(l.PendingSince) >= Again {
		l.State = Failing
		l.Concerns = slices.DeleteFunc(slices.Clone(h.Concerns), func(text string) bool { return text == unconfirmedMessage(h.Pending) })
		l.Concerns = append([]string{fmt.Sprintf("%d sectors cannot be read", h.Pending)}, l.Concerns...)
	}
	return l
}

// withLastKnown carries over the last reported health when the disk currently reports no health data.
func (h Health) withLastKnown(last Look) Look {
	known := last.Known()
	if known == "" || known == Unknown || known == Asleep {
		return Look{Health: h}
	}
	l := last
	l.State, l.Last, l.Temperature = h.State, known, -1
	if last.Last == "" {
		l.Concerns = slices.Concat(h.Concerns, []string{fmt.Sprintf("its last reported health was %s", known)}, last.Concerns)
	}
	return l
}

// Looks contains the latest check of each disk.
type Looks map[storage.DiskID]Look

// ReadLooks reads the file that Save wrote. A missing file yields an empty map.
func ReadLooks(path string) (Looks, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Looks{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the stored disk health data: %w", err)
	}
	l := Looks{}
	if err := json.Unmarshal(data, &l); err != nil {
		return nil, fault.New(fault.Invalid, "%s: %w", path, err)
	}
	return l, nil
}

// Save replaces the file.
func (l Looks) Save(path string) error {
	data, err := json.Marshal(l)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err == nil {
		err = durable.WriteFile(path, append(data, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("store the disk health data: %w", err)
	}
	return nil
}
