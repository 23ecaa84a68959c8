package md

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// The superblock of version 1.2 (linux/raid/md_p.h, struct mdp_superblock_1): 4 KiB from the device's start.
const (
	superblockAt    = 4096
	superblockMagic = 0xa92b4efc
	featuresAt      = 8
	setUUIDAt       = 16
	levelAt         = 72
	disksAt         = 92
	numberAt        = 160 // the device's number in the array
	eventsAt        = 200
	resyncAt        = 208    // the array is in sync below this sector
	devicesAt       = 220    // how many roles follow
	blockSizeAt     = 224    // the logical block size; zero before Linux 6.19
	rolesAt         = 256    // the roles, 2 bytes per device number
	maxSlotRole     = 0xff00 // higher roles are not slots: a spare, a journal, a faulty device
)

// Bits of the superblock's features.
const (
	featureRecovering = 2
	featureLog        = 1024 | 2048 // MD_FEATURE_PPL, MD_FEATURE_MULTIPLE_PPLS
)

// memberState is the state of a member and its array when the member's superblock was written.
type memberState struct {
	device       string
	level, disks int
	events       uint64
	dirty        bool // writes were in flight, or a resync had not finished
	hasLog       bool // the array has a partial parity log
	hasSlot      bool
	recovering   bool // the member has only a part of its data
}

// parseState returns false if buf is not a superblock.
func parseState(buf []byte) (memberState, bool) {
	number, ok := parseNumber(buf)
	if !ok || len(buf) < rolesAt {
		return memberState{}, false
	}
	word := func(at int) uint32 { return binary.LittleEndian.Uint32(buf[at:]) }
	return memberState{
		level: int(word(levelAt)), disks: int(word(disksAt)), events: parseEvents(buf), hasSlot: hasSlot(buf, number),
		dirty:  binary.LittleEndian.Uint64(buf[resyncAt:]) != math.MaxUint64,
		hasLog: word(featuresAt)&featureLog != 0, recovering: word(featuresAt)&featureRecovering != 0,
	}, true
}

// superblockUUID reads the array's UUID from a member.
func superblockUUID(device string) (string, error) {
	f, err := os.Open(device)
	if err != nil {
		return "", fmt.Errorf("read md superblock: %w", err)
	}
	defer f.Close()
	buf := make([]byte, 64)
	if _, err := f.ReadAt(buf, superblockAt); err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read md superblock of %s: %w", device, err)
	}
	return parseSuperblock(buf), nil
}

// readSuperblock reads a member's superblock. It bypasses the page cache, as md does when it writes.
func readSuperblock(device string) ([]byte, error) {
	fd, err := unix.Open(device, unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("read md superblock of %s: %w", device, err)
	}
	defer unix.Close(fd)
	buf, err := unix.Mmap(-1, 0, superblockAt, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE) // O_DIRECT needs alignment
	if err != nil {
		return nil, fmt.Errorf("read md superblock of %s: %w", device, err)
	}
	defer func() { _ = unix.Munmap(buf) }()
	if _, err := unix.Pread(fd, buf, superblockAt); err != nil {
		return nil, fmt.Errorf("read md superblock of %s: %w", device, err)
	}
	return slices.Clone(buf), nil
}

// superblockEvents reads a member's count of events.
func superblockEvents(device string) (uint64, error) {
	buf, err := readSuperblock(device)
	return parseEvents(buf), err
}

// parseNumber returns the number that identifies the device in the array's superblocks. It returns false if buf is not a superblock.
func parseNumber(buf []byte) (int, bool) {
	if len(buf) < numberAt+4 || parseSuperblock(buf) == "" {
		return 0, false
	}
	return int(binary.LittleEndian.Uint32(buf[numberAt:])), true
}

// hasSlot reports whether the device with the given number had a slot in the array when the superblock in buf was written.
func hasSlot(buf []byte, number int) bool {
	if len(buf) < rolesAt || parseSuperblock(buf) == "" || number >= int(binary.LittleEndian.Uint32(buf[devicesAt:])) {
		return false
	}
	at := rolesAt + 2*number
	return at+2 <= len(buf) && binary.LittleEndian.Uint16(buf[at:]) <= maxSlotRole
}

// parseEvents returns the event count, or 0 if buf is not a superblock.
func parseEvents(buf []byte) uint64 {
	if len(buf) < eventsAt+8 || parseSuperblock(buf) == "" {
		return 0
	}
	return binary.LittleEndian.Uint64(buf[eventsAt:])
}

// parseSuperblock returns the array's UUID in 8-4-4-4-12 format, or "" if buf is not a superblock.
func parseSuperblock(buf []byte) string {
	if len(buf) < setUUIDAt+16 || binary.LittleEndian.Uint32(buf) != superblockMagic {
		return ""
	}
	return formatUUID(hex.EncodeToString(buf[setUUIDAt : setUUIDAt+16]))
}

func formatUUID(t string) string {
	return t[:8] + "-" + t[8:12] + "-" + t[12:16] + "-" + t[16:20] + "-" + t[20:]
}
