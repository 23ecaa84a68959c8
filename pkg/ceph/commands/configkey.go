package commands

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// LUKSKeyPrefix starts the names under which `osd new` stores the keys of encrypted OSDs.
const LUKSKeyPrefix = "dm-crypt/osd/"

// LUKSKeyName returns the name of an OSD's key.
func LUKSKeyName(uuid string) string { return LUKSKeyPrefix + uuid + "/luks" }

// ConfigKeyGet returns a value from the monitors' key-value store, or fault.NotFound if the key does not exist.
func ConfigKeyGet(ctx context.Context, c Conn, key string) ([]byte, error) {
	return c.Mon(ctx, request("config-key get", args{"key": key}), nil)
}

// ConfigKeyNames returns all keys, without their values.
func ConfigKeyNames(ctx context.Context, c Conn) ([]string, error) {
	return monJSON[[]string](ctx, c, "config-key ls", nil)
}

// ConfigKeyDump returns the keys that start with the prefix, with their values.
func ConfigKeyDump(ctx context.Context, c Conn, prefix string) (map[string]string, error) {
	all, err := monJSON[map[string]string](ctx, c, "config-key dump", args{"key": prefix})
	for key, value := range all {
		if !strings.HasPrefix(value, "<<< binary blob of length ") { // the dump has this text for any value that is not ASCII
			continue
		}
		content, err := ConfigKeyGet(ctx, c, key)
		if errors.Is(err, fault.NotFound) {
			delete(all, key)
			continue
		} else if err != nil {
			return nil, err
		}
		all[key] = string(content)
	}
	return all, err
}

// ConfigKeySet stores a value.
func ConfigKeySet(ctx context.Context, c Conn, key, value string) error {
	return mon(ctx, c, "config-key set", args{"key": key, "val": value})
}

// ConfigKeyRemove removes a key. A missing key is not an error.
func ConfigKeyRemove(ctx context.Context, c Conn, key string) error {
	return mon(ctx, c, "config-key rm", args{"key": key})
}
