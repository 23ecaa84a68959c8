package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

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

// storeJSON writes a value to the monitors' key-value store.
func storeJSON(ctx context.Context, c commands.Conn, key string, value any) error {
	data, err := json.Marshal(value)
	if err == nil {
		err = commands.ConfigKeySet(ctx, c, key, string(data))
	}
	if err != nil {
		return fmt.Errorf("store %s: %w", key, err)
	}
	return nil
}
