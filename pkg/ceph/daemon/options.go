package daemon

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// GetOption returns the value that a running daemon uses for an option.
func GetOption(ctx context.Context, p config.Paths, r config.Ref, name string) (string, error) {
	response, err := send(ctx, p.AdminSocket(r), "config get", map[string]any{"var": name})
	if err != nil {
		return "", err
	}
	var values map[string]string
	if json.Unmarshal(response, &values) != nil || values[name] == "" {
		return "", fault.New(fault.Unavailable, "%s does not report its option %s: %.100q", r.Name(), name, response)
	}
	return values[name], nil
}

// SetOption changes an option of a running daemon until it exits. It returns fault.Invalid if the daemon refuses the value.
func SetOption(ctx context.Context, p config.Paths, r config.Ref, name, value string) error {
	response, err := send(ctx, p.AdminSocket(r), "config set", map[string]any{"var": name, "val": []string{value}})
	if err != nil {
		return err
	}
	var result struct {
		Success *string `json:"success"`
	}
	if json.Unmarshal(response, &result) != nil || result.Success == nil {
		return fault.New(fault.Invalid, "%s refuses the option %s: %.200q", r.Name(), name, response)
	}
	return nil
}

// UnsetOption undoes SetOption.
func UnsetOption(ctx context.Context, p config.Paths, r config.Ref, name string) error {
	_, err := send(ctx, p.AdminSocket(r), "config unset", map[string]any{"var": name})
	return err
}

// Sources are a daemon's values for one option, in the order of their precedence. A value is "" if that source does not set the option.
type Sources struct {
	Override string // see SetOption
	File     string // ceph.conf
	Monitors string // `ceph config set`
	Default  string
}

// OptionSources returns where a running daemon has a numeric option from. All values are "" if it has Ceph's own default.
func OptionSources(ctx context.Context, p config.Paths, r config.Ref, name string) (Sources, error) {
	response, err := send(ctx, p.AdminSocket(r), "config diff", map[string]any{})
	if err != nil {
		return Sources{}, err
	}
	var all struct {
		Diff map[string]map[string]json.RawMessage `json:"diff"`
	}
	if json.Unmarshal(response, &all) != nil || all.Diff == nil {
		return Sources{}, fault.New(fault.Unavailable, "%s does not report its options: %.100q", r.Name(), response)
	}
	from := func(source string) string { return strings.Trim(string(all.Diff[name][source]), `"`) }
	return Sources{Override: from("override"), File: from("file"), Monitors: from("mon"), Default: from("default")}, nil
}
