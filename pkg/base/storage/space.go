package storage

import "fmt"

// Space describes the file system of a volume that is mounted for writing.
type Space struct {
	Total Bytes `json:"total_bytes"`
	Free  Bytes `json:"free_bytes"` // available to users other than root
	// Inodes is 0 if the file system has no limit.
	Inodes     int64 `json:"inodes,omitempty"`
	FreeInodes int64 `json:"free_inodes,omitempty"`
}

// A file system is nearly full if less than a tenth is free. It is full if less than a hundredth is free, up to fullBelow: writes fail
// slightly before the free space reaches zero.
const fullBelow = 64 * MiB

func (s Space) lacksInodes() bool { return s.FreeInodes < s.Inodes/10 }

// IsNearFull reports whether the file system is running out of space or inodes. It is also true for a full one.
func (s Space) IsNearFull() bool { return s.Free < s.Total/10 || s.lacksInodes() }

// IsFull reports whether writes fail or are about to.
func (s Space) IsFull() bool {
	return s.Free < min(s.Total/100, fullBelow) || s.Inodes > 0 && s.FreeInodes == 0
}

// String describes the free space, and the free inodes if they are short.
func (s Space) String() string {
	text := fmt.Sprintf("%s of %s free", s.Free, s.Total)
	if s.lacksInodes() {
		text += fmt.Sprintf(", %d of %d inodes free", s.FreeInodes, s.Inodes)
	}
	return text
}
