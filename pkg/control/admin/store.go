package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// loadJSON reads a value from the monitors' key-value store. If the key is missing, the value stays as it is.
func loadJSON(ctx context.Context, c commands.Conn, key string, into any) error {
	data, err := commands.ConfigKeyGet(ctx, c, key)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil && !errors.Is(err, fault.NotFound) {
		return fmt.Errorf("read %s: %w", key, err)
	}
	return nil
}

// storeJSON replaces a value in the monitors' key-value store.
func storeJSON[T any](ctx context.Context, c commands.Conn, key string, value T) error {
	data, err := commands.ConfigKeyGet(ctx, c, key)
	if err == nil || errors.Is(err, fault.NotFound) {
		data, err = document.Rewrite(data, value)
	}
	if err == nil {
		err = commands.ConfigKeySet(ctx, c, key, string(data))
	}
	if err != nil {
		return fmt.Errorf("store %s: %w", key, err)
	}
	return nil
}
