package cephd

import (
	"context"
	"encoding/json"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// GetOption returns the value that a running daemon uses for an option.
func GetOption(ctx context.Context, p daemon.Paths, r daemon.Ref, name string) (string, error) {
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
func SetOption(ctx context.Context, p daemon.Paths, r daemon.Ref, name, value string) error {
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
