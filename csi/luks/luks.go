// Package luks creates and opens LUKS2 volumes with cryptsetup(8). The header has a fixed size and layout, so that dm-crypt and librbd's
// own decryption can read the same image.
package luks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// HeaderSize is the size of the header at the start of an image. It aligns the data with Ceph's default object size.
const HeaderSize = 4 * storage.MiB

// BlockSize is the unit of encryption. dm-crypt refuses a device whose size is not a multiple of it.
const BlockSize = 4 * storage.KiB

const (
	sectorsOfHeader = int64(HeaderSize) / 512
	usedHeaderBytes = 1 << 20 // the used part of the header: two copies of the metadata and one key slot
)

// Header creates a LUKS2 header that key unlocks, and returns its used part. The rest of the HeaderSize bytes is zeros. The key is long and
// random, so key stretching is kept to a minimum. Each call creates a different header, and data written under one header cannot be read
// under another.
func Header(ctx context.Context, run command.Runner, key storage.Secret) ([]byte, error) {
	dir, err := os.MkdirTemp("", "holdfast-luks")
	if err != nil {
		return nil, fmt.Errorf("create a directory: %w", err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "header")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return nil, fmt.Errorf("create a file: %w", err)
	}
	if err := os.Truncate(path, int64(HeaderSize)+int64(storage.MiB)); err != nil {
		return nil, fmt.Errorf("create a file: %w", err)
	}
	err = cryptsetup(ctx, run, key, "luksFormat", "--type", "luks2", "--batch-mode", "--cipher", "aes-xts-plain64", "--key-size", "512",
		"--sector-size", strconv.Itoa(int(BlockSize)), "--luks2-metadata-size", "16k", "--luks2-keyslots-size", "512k", "--offset",
		strconv.FormatInt(sectorsOfHeader, 10),
		"--pbkdf", "pbkdf2", "--pbkdf-force-iterations", "1000", "--key-file", "-", path)
	if err != nil {
		return nil, err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the header: %w", err)
	}
	return data[:usedHeaderBytes], nil
}

// Name returns the name of an attachment's device in /dev/mapper.
func Name(id string) string { return "holdfast-" + id }

// Path returns the path of an attachment's opened device.
func Path(id string) string { return filepath.Join("/dev/mapper", Name(id)) }

// Opened reports whether the device is open.
func Opened(id string) bool {
	_, err := os.Stat(Path(id))
	return err == nil
}

// IsInKernel reports whether the kernel has dm-crypt. It loads the module if necessary.
func IsInKernel(ctx context.Context, run command.Runner) bool {
	if _, err := os.Stat("/sys/module/dm_crypt"); err == nil {
		return true
	}
	_, err := run.Run(ctx, command.Cmd{Name: "modprobe", Args: []string{"dm_crypt"}})
	return err == nil
}

// Open exposes the decrypted data of device as Path(id), unless that is already open. The error is fault.Unsupported without dm-crypt.
func Open(ctx context.Context, run command.Runner, device, id string, key storage.Secret, readOnly bool) error {
	if Opened(id) {
		return nil
	}
	args := []string{"open", "--type", "luks2", "--batch-mode", "--disable-keyring", "--key-file", "-", "--allow-discards", device, Name(id)}
	if readOnly {
		args = append(args, "--readonly")
	}
	return cryptsetup(ctx, run, key, args...)
}

// Close closes the device, if it is open. The error is fault.Busy while it is in use.
func Close(ctx context.Context, run command.Runner, id string) error {
	if !Opened(id) {
		return nil
	}
	return cryptsetup(ctx, run, storage.Secret{}, "close", Name(id))
}

// Grow extends the opened device to the size of the underlying one.
func Grow(ctx context.Context, run command.Runner, id string) error {
	return cryptsetup(ctx, run, storage.Secret{}, "resize", "--batch-mode", "--disable-keyring", Name(id))
}

// Exit codes of cryptsetup(8), "RETURN CODES".
const (
	notLUKS      = 1 // also returned for invalid arguments
	noPermission = 2 // a wrong passphrase
	busy         = 5
)

func cryptsetup(ctx context.Context, run command.Runner, key storage.Secret, args ...string) error {
	_, err := run.Run(ctx, command.Cmd{Name: "cryptsetup", Args: args, Stdin: strings.NewReader(key.Reveal())})
	var exit *command.ExitError
	switch {
	case err == nil:
		return nil
	case !errors.As(err, &exit):
		return fault.As(fault.Unsupported, fmt.Errorf("encrypted volumes need cryptsetup (apt-get install cryptsetup-bin): %w", err))
	case exit.Code == noPermission:
		return errDamaged()
	case exit.Code == busy:
		return fault.As(fault.Busy, err)
	default:
		return fmt.Errorf("encryption: %w", err)
	}
}

func errDamaged() error {
	return fault.New(fault.Denied, "cannot unlock the image with the volume's key: its first 4 MiB, which contain the header, "+
		"are damaged or belong to another volume; a snapshot may have an intact copy")
}
