package luks

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Check returns fault.Denied unless key unlocks the header, which is the first HeaderSize bytes of an image. It does not need dm-crypt.
func Check(ctx context.Context, run command.Runner, header []byte, key storage.Secret) error {
	file, err := os.CreateTemp("", "holdfast-luks")
	if err != nil { // the operator's pod has no other writable directory, because an emptyDir would block a drain
		file, err = os.CreateTemp("/dev/shm", "holdfast-luks")
	}
	if err != nil {
		return fmt.Errorf("create a file: %w", err)
	}
	defer os.Remove(file.Name())
	_, err = file.Write(header)
	if err := errors.Join(err, file.Truncate(int64(HeaderSize+storage.MiB)), file.Close()); err != nil {
		return fmt.Errorf("copy the header: %w", err)
	}
	err = cryptsetup(ctx, run, key, "open", "--type", "luks2", "--test-passphrase", "--key-file", "-", file.Name())
	if exit := (*command.ExitError)(nil); errors.As(err, &exit) && exit.Code == notLUKS {
		return errDamaged()
	}
	return err
}
