package usb

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// FAT and exFAT have no journal, and Linux cannot replay that of NTFS. Writing to one that was not unmounted can destroy any file on it. A
// repair can delete files too, so it is left to the user.

// whyUnclean returns why a file system that is not mounted must not be written, with the next step, or "".
func (f Finder) whyUnclean(ctx context.Context, fs Filesystem) (string, error) {
	if fs.Kind == "ntfs" {
		return f.probeNTFS(ctx, fs.Device), nil
	}
	fat, isFAT := map[string]struct {
		isDirty func(io.ReaderAt) (bool, error)
		tools   string
	}{"vfat": {isFATDirty, "dosfstools"}, "exfat": {isExFATDirty, "exfatprogs"}}[fs.Kind]
	if !isFAT {
		return "", nil
	}
	device, err := os.Open(fs.Device)
	if err != nil {
		return "", err
	}
	defer device.Close()
	if dirty, err := fat.isDirty(device); !dirty || err != nil {
		return "", err
	}
	return fmt.Sprintf("it was not unmounted cleanly, and may be damaged: when it is safe to unplug, repair it with `fsck.%s -p %s` "+
		"(package %s), or with chkdsk in Windows", fs.Kind, shell.Quote(fs.Device), fat.tools), nil
}

// isExFATDirty reads VolumeDirty and MediaFailure (exFAT specification, 3.1.13). fsck.exfat does not report them.
func isExFATDirty(device io.ReaderAt) (bool, error) {
	const atVolumeFlags, dirtyOrFailed = 106, 0x06
	var flags [1]byte
	_, err := device.ReadAt(flags[:], atVolumeFlags)
	return flags[0]&dirtyOrFailed != 0, err
}

// isFATDirty reads the flag that Linux and Windows set in the boot sector, and for FAT32 the one that macOS clears in the second entry of
// the FAT (dosfstools, check_dirty_bits).
func isFATDirty(device io.ReaderAt) (bool, error) {
	const atSectorSize, atReserved, atFAT16Size, atFAT16State, atFAT32State, cleanShutdown = 0x0b, 0x0e, 0x16, 0x25, 0x41, 1 << 27
	le, boot, entries := binary.LittleEndian, make([]byte, 512), make([]byte, 8)
	if _, err := device.ReadAt(boot, 0); err != nil || le.Uint16(boot[atFAT16Size:]) != 0 {
		return boot[atFAT16State]&1 != 0, err
	}
	_, err := device.ReadAt(entries, int64(le.Uint16(boot[atSectorSize:]))*int64(le.Uint16(boot[atReserved:])))
	return boot[atFAT32State]&1 != 0 || le.Uint32(entries[4:])&cleanShutdown == 0, err
}

// probeNTFS leaves other failures to the mount, such as that of a missing ntfs-3g.
func (f Finder) probeNTFS(ctx context.Context, device string) string {
	const inconsistent, hibernated, notUnmounted = 13, 14, 15 // ntfs-3g.probe(8)
	_, err := f.Run.Run(ctx, command.Cmd{Name: "ntfs-3g.probe", Args: []string{"--readwrite", device}})
	switch command.ExitCode(err) {
	case hibernated:
		return "Windows is hibernated on it, or has left it in use (Fast Startup causes this): connect it to that Windows, and eject it " +
			"there, or shut Windows down with `shutdown /s /t 0`"
	case inconsistent, notUnmounted:
		return "it was not unmounted cleanly, or is damaged: repair it with `chkdsk /f` in Windows"
	}
	return ""
}
