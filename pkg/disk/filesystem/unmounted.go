package filesystem

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// GrowUnmounted expands an ext2, ext3 or ext4 to the size of its device or file, and checks the result. The file system must not be
// mounted, and must just have passed `e2fsck -f`.
//
// resize2fs 1.47.0 moves the blocks of the orphan file without updating their checksums, and the kernel then refuses the file system. The
// orphan file is empty after a check, so it is removed first and created again afterwards. The file system is valid without it.
func (t Tool) GrowUnmounted(ctx context.Context, device string) error {
	info, err := Probe(device)
	if err != nil {
		return err
	}
	steps := [][]string{{"resize2fs"}}
	if info.hasOrphanFile {
		steps = [][]string{{"tune2fs", "-O", "^orphan_file"}, {"resize2fs"}, {"tune2fs", "-O", "orphan_file"}}
	}
	for _, step := range steps {
		if _, err := t.Run.Run(ctx, command.Cmd{Name: step[0], Args: append(step[1:], device)}); err != nil {
			return fmt.Errorf("grow the file system: %w", err)
		}
	}
	_, err = t.Run.Run(ctx, command.Cmd{Name: "e2fsck", Args: []string{"-f", "-n", device}})
	if command.ExitCode(err) <= 0 {
		return err
	}
	// Without this mark the file system would count as clean, and a repeated request would mount it.
	_, markErr := t.Run.Run(ctx, command.Cmd{Name: "tune2fs", Args: []string{"-E", "force_fsck", device}})
	return errors.Join(fault.New(fault.Precondition, "resize2fs has left errors in the file system: %w", err), markErr)
}
