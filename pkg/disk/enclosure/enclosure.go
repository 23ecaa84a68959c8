// Package enclosure finds the enclosure slot of a disk, and flashes a disk's LED so that a technician can find the disk.
//
// Invariant: it never writes to a disk.
package enclosure

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// The methods of showing where a disk is.
const (
	LED      = "led"      // the enclosure's locate LED is on
	Activity = "activity" // the disk is read, so its activity LED flashes
	Dark     = "dark"     // all other disks are read, so only this disk's activity LED stays dark
)

// Duration is how long a disk's location is shown.
const Duration = 30 * time.Second

// slotPrefix starts the name of the link from a SCSI device to its slot (Linux, drivers/misc/enclosure.c).
const slotPrefix = "enclosure_device:"

// Machine gives access to the disks below Root, which is "/" except in tests. Disks are named by their kernel names.
type Machine struct{ Root string }

func (m Machine) slotDir(disk string) string {
	links, _ := filepath.Glob(filepath.Join(m.Root, "sys/block", disk, "device", slotPrefix+"*")) // fails only for a bad pattern
	if len(links) == 0 {
		return ""
	}
	return links[0]
}

// Slot returns the enclosure's name for the slot of a disk, or "" if no enclosure reports one.
func (m Machine) Slot(disk string) string {
	_, name, _ := strings.Cut(m.slotDir(disk), slotPrefix)
	return strings.TrimSpace(name)
}

// HasLED reports whether the disk's slot has a locate LED.
func (m Machine) HasLED(disk string) bool {
	if m.slotDir(disk) == "" {
		return false
	}
	_, err := os.Stat(filepath.Join(m.slotDir(disk), "locate"))
	return err == nil
}

// SetLED turns the locate LED of a disk's slot on or off.
func (m Machine) SetLED(disk string, on bool) error {
	state := "0"
	if on {
		state = "1"
	}
	if m.slotDir(disk) == "" {
		return fmt.Errorf("switch the LED of %s: %w", disk, os.ErrNotExist)
	}
	if err := os.WriteFile(filepath.Join(m.slotDir(disk), "locate"), []byte(state), 0o600); err != nil {
		return fmt.Errorf("switch the LED of %s: %w", disk, err)
	}
	return nil
}

// The pattern of reads: half a second of activity, and half a second of rest.
const (
	readSize     = 256 << 10
	readInterval = 25 * time.Millisecond
	readsInBurst = 20
)

// Flash reads from a disk in bursts until ctx is done. The reads bypass the page cache, so that they reach the disk.
func (m Machine) Flash(ctx context.Context, disk string, size int64) error {
	device, err := os.OpenFile(filepath.Join(m.Root, "dev", disk), os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", disk, err)
	}
	defer device.Close()
	buffer, err := unix.Mmap(-1, 0, readSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE) // aligned for O_DIRECT
	if err != nil {
		return fmt.Errorf("allocate a buffer: %w", err)
	}
	defer func() { _ = unix.Munmap(buffer) }()
	ticker := time.NewTicker(readInterval)
	defer ticker.Stop()
	for n := 0; ; n++ {
		if n/readsInBurst%2 == 0 {
			offset := rand.Int64N(max(1, size/readSize)) * readSize //nolint:gosec // any offset will do
			if _, err := device.ReadAt(buffer, offset); err != nil {
				return fmt.Errorf("read %s: %w", disk, err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}
