package md

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// ErrOldKernel reports that the running kernel is too old for an array.
var ErrOldKernel = fault.New(fault.Unsupported, "the kernel is too old")

// kernelBefore returns the kernel's release, and whether it is older than major.minor. Distributions backport features, so use the result
// only to explain a failure, never to skip an attempt.
func (t Tool) kernelBefore(major, minor int) (release string, older bool) {
	release = t.Kernel
	var name unix.Utsname
	if release == "" && unix.Uname(&name) == nil {
		release = unix.ByteSliceToString(name.Release[:])
	}
	version := make([]int, 2)
	_, err := fmt.Sscanf(release, "%d.%d", &version[0], &version[1])
	return release, err == nil && slices.Compare(version, []int{major, minor}) < 0
}

// checkUUIDsVisible returns ErrOldKernel if the kernel has an array whose UUID it does not show in sysfs. Such an array cannot be
// identified, so it could be the one that the caller is looking for.
func (t Tool) checkUUIDsVisible() error {
	release, older := t.kernelBefore(5, 10)
	if !older {
		return nil
	}
	states, err := filepath.Glob(filepath.Join(t.Sys, "block", "md*", "md", "array_state"))
	if err != nil {
		return fmt.Errorf("list md arrays: %w", err)
	}
	for _, state := range states {
		if _, err := os.Stat(filepath.Join(filepath.Dir(state), "uuid")); errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: Linux %s does not show the UUIDs of md arrays in sysfs; boot Linux 5.10 or newer", ErrOldKernel, release)
		}
	}
	return nil
}

// explainRefusal adds ErrOldKernel to the error of an assembly if the kernel does not know the members' superblocks. Linux 6.19 stores the
// logical block size in bytes that older kernels require to be zero (Documentation/admin-guide/md.rst, logical_block_size).
func (t Tool) explainRefusal(err error, devices []string) error {
	release, older := t.kernelBefore(6, 19)
	if err == nil || !older || !slices.ContainsFunc(devices, hasBlockSize) {
		return err
	}
	return fmt.Errorf("%w: the array uses the metadata format of Linux 6.19, which Linux %s does not support; boot Linux 6.19 or newer: %w",
		ErrOldKernel, release, err)
}

// hasBlockSize reports whether the device is readable and its superblock has a logical block size.
func hasBlockSize(device string) bool {
	buf, err := readSuperblock(device)
	return err == nil && parseSuperblock(buf) != "" && binary.LittleEndian.Uint32(buf[blockSizeAt:]) != 0
}
