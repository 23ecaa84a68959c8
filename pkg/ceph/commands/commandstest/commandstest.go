// Package commandstest is a fake of the monitors' key-value store.
package commandstest

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Store serves the commands "config-key".
type Store map[string]string

// Mon hides the values that are not ASCII in a dump, as Ceph does.
func (s Store) Mon(_ context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	key := fmt.Sprint(cmd["key"])
	switch cmd["prefix"] {
	case "config-key get":
		if value, exists := s[key]; exists {
			return []byte(value), nil
		}
		return nil, fault.New(fault.NotFound, "no key %s", key)
	case "config-key set":
		value, _ := cmd["val"].(string)
		s[key] = value + string(input)
	case "config-key rm":
		delete(s, key)
	case "config-key dump":
		dump := map[string]string{}
		for name, value := range s {
			if strings.ContainsFunc(value, func(r rune) bool { return r > '~' }) {
				value = fmt.Sprintf("<<< binary blob of length %d >>>", len(value))
			}
			if strings.HasPrefix(name, key) {
				dump[name] = value
			}
		}
		return json.Marshal(dump)
	default:
		return nil, fault.New(fault.Unsupported, "unknown command %v", cmd["prefix"])
	}
	return nil, nil
}

// Mgr refuses every command.
func (Store) Mgr(context.Context, map[string]any, []byte) ([]byte, error) {
	return nil, fault.New(fault.Unsupported, "there is no manager")
}
