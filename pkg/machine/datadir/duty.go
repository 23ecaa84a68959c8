package datadir

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
)

// The duty file exists from a supervisor's start until `holdfast down`. Its modification time is the supervisor's last sign of life.
func dutyFile(dir string) string { return filepath.Join(dir, "run", "supervisor.json") }

type dutyRecord struct {
	Boot   string `json:"boot"`
	Exited bool   `json:"exited,omitempty"`
}

// Duty describes the latest supervisor of a cluster that has not been stopped.
type Duty struct {
	LastSeen time.Time
	Rebooted bool // the machine has restarted since
	Exited   bool // the supervisor has exited on a signal, and has left the daemons running
}

// ReadDuty returns false if the cluster was stopped, or has never had a supervisor.
func ReadDuty(dir string) (Duty, bool) {
	info, err := os.Stat(dutyFile(dir))
	if err != nil {
		return Duty{}, false
	}
	var r dutyRecord
	data, _ := os.ReadFile(dutyFile(dir))
	_ = json.Unmarshal(data, &r) // a damaged file counts as one of an earlier boot
	return Duty{LastSeen: info.ModTime(), Rebooted: r.Boot != bootLine(), Exited: r.Exited}, true
}

// NeedsSupervisor reports whether the cluster was started since the last boot, and has not been stopped.
func NeedsSupervisor(dir string) bool {
	duty, exists := ReadDuty(dir)
	return exists && !duty.Rebooted
}

// RecordDuty records that a supervisor runs, or that it exits without stopping the cluster.
func RecordDuty(dir string, exits bool) error {
	data, err := json.Marshal(dutyRecord{Boot: bootLine(), Exited: exits})
	if err != nil {
		return err
	}
	return errors.Join(endPendingStart(dir), durable.WriteFile(dutyFile(dir), data, 0o644))
}

// RenewDuty records a sign of life. It needs no free space.
func RenewDuty(dir string) error { return os.Chtimes(dutyFile(dir), time.Time{}, time.Now()) }

// EndDuty records that the cluster stops on request.
func EndDuty(dir string) error {
	if err := endPendingStart(dir); err != nil {
		return err
	}
	if err := os.Remove(dutyFile(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return durable.SyncDir(filepath.Dir(dutyFile(dir)))
}
