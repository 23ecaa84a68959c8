package sizing

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const (
	// NoLimit is the value of --memory that removes the limit.
	NoLimit  = "auto"
	minLimit = storage.GiB
)

// LimitFile returns the file with the user's limit in a data directory. It contains a value of --memory.
func LimitFile(dir string) string { return filepath.Join(dir, "memory-limit") }

// parseLimit returns 0 for NoLimit.
func parseLimit(text string) (storage.Bytes, error) {
	if text == NoLimit {
		return 0, nil
	}
	limit, err := storage.ParseBytes(text)
	if err != nil || limit < minLimit {
		return 0, fault.New(fault.Invalid, "%q is neither %q nor a size of at least %s, such as 8GiB", text, NoLimit, minLimit)
	}
	return limit, nil
}

// CheckLimit returns fault.Invalid unless this machine can have a value of --memory.
func CheckLimit(text string) error {
	limit, err := parseLimit(text)
	if err != nil {
		return fmt.Errorf("--memory: %w", err)
	}
	total, err := TotalMemory("/")
	if err == nil && limit > total {
		return fault.New(fault.Invalid, "--memory %s is more than the %s of this machine", text, total)
	}
	return err
}

// SaveLimit stores a value of --memory that CheckLimit has accepted.
func SaveLimit(dir, text string) error {
	if err := durable.WriteFile(LimitFile(dir), []byte(text+"\n"), 0o644); err != nil {
		return fmt.Errorf("store the memory limit: %w", err)
	}
	return nil
}

// ReadLimit returns the user's limit for a data directory, or 0 if there is none.
func ReadLimit(dir string) (limit storage.Bytes, err error) {
	text, err := os.ReadFile(LimitFile(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err == nil {
		limit, err = parseLimit(strings.TrimSpace(string(text[:min(len(text), 64)])))
	}
	if err != nil {
		return 0, fmt.Errorf("read the memory limit in %s: %w", LimitFile(dir), err)
	}
	return limit, nil
}

// Meminfo returns the memory and the swap space of the machine whose file system is at root.
func Meminfo(root string) (total, swap storage.Bytes, err error) {
	proc, err := procfs.NewFS(filepath.Join(root, "proc"))
	if err != nil {
		return 0, 0, err
	}
	info, err := proc.Meminfo()
	none := new(uint64)
	return storage.Bytes(*cmp.Or(info.MemTotalBytes, none)), storage.Bytes(*cmp.Or(info.SwapTotalBytes, none)), err
}

// TotalMemory returns the machine's memory, or the limit of this process's cgroup if that is lower. The daemons inherit the cgroup.
func TotalMemory(root string) (storage.Bytes, error) {
	total, _, err := Meminfo(root)
	if total <= 0 {
		return 0, errors.Join(errors.New("/proc/meminfo does not show the machine's memory"), err)
	}
	groups, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup")) // a kernel may have no cgroups
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controller, group, _ := strings.Cut(rest, ":")
		name, hasLimit := map[string]string{"": "memory.max", "memory": "memory.limit_in_bytes"}[controller] // versions 2 and 1
		for group = filepath.Join("/", group); hasLimit; group = filepath.Dir(group) {
			text, _ := os.ReadFile(filepath.Join(root, "sys/fs/cgroup", controller, group, name)) // a missing file means "max"
			if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && limit > 0 {
				total = min(total, storage.Bytes(limit))
			}
			hasLimit = group != "/"
		}
	}
	return total, nil
}
