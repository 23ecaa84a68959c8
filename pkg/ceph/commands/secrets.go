package commands

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// ConfigKeySetSecret stores a value that must not be logged. It is sent as the command's input, because the monitors log arguments.
func ConfigKeySetSecret(ctx context.Context, c Conn, key string, value storage.Secret) error {
	_, err := c.Mon(ctx, request("config-key set", args{"key": key}), []byte(value.Reveal()))
	return err
}
