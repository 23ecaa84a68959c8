package inspect

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
)

// Way is the method by which a file system is grown.
type Way string

// Ways.
const (
	InFile  Way = "in the file"     // by the file system's own tools, without mounting it
	Mounted Way = "on a loop"       // while mounted, or with LVM's tools, if this machine supports that
	AtBoot  Way = "at next boot"    // by a command that the user runs
	Never   Way = "does not grow"   // swap and unknown contents
	Nothing Way = "nothing to grow" // there is no file system
)

// Here reports whether this machine, rather than the virtual machine, tries to grow the file system.
func (w Way) Here() bool { return w == InFile || w == Mounted }

// WayOf returns how a partition's content grows, and the command to run in the virtual machine if this machine cannot grow it. The device
// argument is the partition's name inside the virtual machine.
func WayOf(kind, device string) (way Way, atBoot string) {
	switch kind {
	case "ext2", "ext3", "ext4":
		return InFile, "resize2fs " + shell.Quote(device)
	case "xfs":
		return Mounted, `xfs_growfs "$(findmnt -nfo TARGET ` + shell.Quote(device) + `)"`
	case "btrfs":
		return Mounted, `btrfs filesystem resize max "$(findmnt -nfo TARGET ` + shell.Quote(device) + `)"`
	case "lvm2":
		return Mounted, "pvresize " + shell.Quote(device) + " && lvextend --resizefs --extents +100%FREE VG/LV"
	case "ntfs":
		return InFile, "diskpart, then enter `select volume LETTER` and `extend filesystem`"
	case "crypto_LUKS":
		return AtBoot, "cryptsetup resize NAME && resize2fs /dev/mapper/NAME"
	case "":
		return Nothing, ""
	}
	return Never, ""
}

// Growth is the result of growing a file system. AtBoot is the command that remains to be run in the virtual machine, if any.
type Growth struct {
	Kind   string `json:"kind"`
	Way    Way    `json:"way"`
	Done   bool   `json:"done"`
	AtBoot string `json:"at_boot,omitempty"`
	Why    string `json:"why,omitempty"` // why it could not be done on this machine
}

// Tool grows file systems with their own tools.
type Tool struct {
	Run command.Runner
	// Volume is the logical volume to grow, as VOLUME or GROUP/VOLUME; "" selects the only one that can grow.
	Volume string
}

// GrowFileSystem grows a partition's content to the partition's size. The file argument is a raw file that contains only that partition. If
// this machine cannot grow the content, GrowFileSystem returns no error, and Growth lists the remaining steps.
func (t Tool) GrowFileSystem(ctx context.Context, file string, p Part) (Growth, error) {
	way, atBoot := WayOf(p.Content, p.Device())
	g := Growth{Kind: p.Content, Way: way, AtBoot: atBoot}
	before, err := os.Stat(file)
	if err != nil && way.Here() {
		return g, err
	}
	switch {
	case p.Content == "lvm2":
		var kind, left string
		if kind, left, err = t.growLVM(ctx, file, t.Volume); kind != "" {
			g.Kind = kind + " in lvm2"
		}
		if left != "" {
			g.AtBoot = left
		}
	case way.Here():
		err = t.growFileSystem(ctx, file, p.Content)
	case way == Never:
		return g, fault.New(fault.Unsupported, "%s contains %s, which cannot be grown", p, p.Content)
	default:
		return g, nil
	}
	if errors.Is(err, errCannotMount) || errors.Is(err, errNoTool) || errors.Is(err, errGrowInGuest) {
		g.Why = err.Error()
		return g, nil
	}
	if err != nil {
		return g, fmt.Errorf("grow %s in %s: %w", p.Content, p, err)
	}
	if after, err := os.Stat(file); err != nil || after.Size() > before.Size() { // a longer file would overwrite the next partition
		return g, errors.Join(fault.New(fault.Aborted, "%s does not fit into %s after growing", p.Content, p), err)
	}
	g.Done, g.AtBoot = true, ""
	return g, nil
}

// growFileSystem grows the file system in a raw file.
func (t Tool) growFileSystem(ctx context.Context, file, kind string) error {
	if kind == "ntfs" {
		return t.growNTFS(ctx, file)
	}
	if way, _ := WayOf(kind, ""); way == InFile {
		return t.growExt(ctx, file)
	}
	return t.growMounted(ctx, file, kind)
}

// growExt grows ext2, ext3 and ext4. resize2fs requires a check first. It truncates a file to the size of the file system, ignoring any
// offset (e2fsprogs 1.47, resize/main.c), so the file must contain only the partition.
func (t Tool) growExt(ctx context.Context, file string) error {
	_, err := t.Run.Run(ctx, command.Cmd{Name: "e2fsck", Args: []string{"-f", "-p", file}})
	var exit *command.ExitError
	switch {
	case errors.As(err, &exit) && exit.Code == 1: // e2fsck repaired something
		err = nil
	case err != nil && command.ExitCode(err) < 0 && ctx.Err() == nil:
		return fmt.Errorf("%w: %w", errNoTool, err)
	}
	if err != nil {
		return fault.New(fault.Precondition, "the file system has errors: first run e2fsck on it inside the virtual machine: %w", err)
	}
	return explainBadGrowth(filesystem.Tool{Run: t.Run}.GrowUnmounted(ctx, file))
}

// explainBadGrowth adds the next step to the error for a file system that fails its check after growing.
func explainBadGrowth(err error) error {
	if errors.Is(err, fault.Precondition) {
		return fmt.Errorf("%w; only a temporary copy was affected: omit --grow-fs, and grow the file system in the virtual machine", err)
	}
	return err
}

// growNTFS grows NTFS with ntfsresize. It confirms the prompt and does not pass --force, which would also resize a volume that needs a
// check.
func (t Tool) growNTFS(ctx context.Context, file string) error {
	result, err := t.Run.Run(ctx, command.Cmd{Name: "ntfsresize", Args: []string{"--no-progress-bar", file}, Stdin: strings.NewReader("y\n")})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err == nil:
		return t.checkNTFS(ctx, file)
	case command.ExitCode(err) < 0:
		return fmt.Errorf("%w (ntfsresize is in the package ntfs-3g): %w", errNoTool, err)
	}
	if _, reason, ok := strings.Cut(string(result.Stdout), "ERROR"); ok { // ntfsresize prints its errors to the standard output
		reason, _, _ = strings.Cut(reason, "\n")
		err = errors.New("ERROR" + reason)
	}
	return fault.New(fault.Precondition,
		"ntfsresize refuses the file system: run `chkdsk /f` in Windows and shut it down, or omit --grow-fs: %w",
		err)
}

// checkNTFS compares the clusters of all files with the allocation bitmap. It needs --force, because growing schedules a check by Windows.
func (t Tool) checkNTFS(ctx context.Context, file string) error {
	_, err := t.Run.Run(ctx, command.Cmd{Name: "ntfsresize", Args: []string{"--info", "--force", "--no-progress-bar", file}})
	if command.ExitCode(err) > 0 {
		return explainBadGrowth(fault.New(fault.Precondition, "ntfsresize has left errors in the file system: %w", err))
	}
	return err
}

var errNoTool = errors.New("the required tools are not installed on this machine")

var errCannotMount = errors.New("this machine cannot mount the file system")

// growMounted grows xfs and btrfs on a loop device, because they only grow while mounted.
func (t Tool) growMounted(ctx context.Context, file, kind string) (err error) {
	if os.Geteuid() != 0 {
		return fmt.Errorf("%w without root privileges", errCannotMount)
	}
	return t.onLoop(ctx, file, func(device string) error {
		at, err := os.MkdirTemp("", "holdfast-image-*")
		if err != nil {
			return err
		}
		return errors.Join(t.whileMounted(ctx, device, at, kind), os.Remove(at))
	})
}

// onLoop attaches a file to a loop device while fn runs.
func (t Tool) onLoop(ctx context.Context, file string, fn func(device string) error) error {
	loop, err := t.Run.Run(ctx, command.Cmd{Name: "losetup", Args: []string{"--find", "--show", file}})
	if err != nil {
		return fmt.Errorf("%w: %w", errCannotMount, err)
	}
	device := strings.TrimSpace(string(loop.Stdout))
	err = fn(device)
	_, detachErr := t.Run.Run(context.WithoutCancel(ctx), command.Cmd{Name: "losetup", Args: []string{"--detach", device}})
	return errors.Join(err, detachErr)
}

// whileMounted mounts the device and grows its file system.
func (t Tool) whileMounted(ctx context.Context, device, at, kind string) error {
	if err := mountUntrusted(device, at, kind); err != nil {
		return fmt.Errorf("%w: %w", errCannotMount, err)
	}
	grow := command.Cmd{Name: "xfs_growfs", Args: []string{"-d", at}}
	if kind == "btrfs" {
		grow = command.Cmd{Name: "btrfs", Args: []string{"filesystem", "resize", "max", at}}
	}
	_, err := t.Run.Run(ctx, grow)
	return errors.Join(err, unmount(at))
}
