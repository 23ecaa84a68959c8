// Package commands is the typed form of Ceph's administrative commands: one function for each command and one struct for each
// response. It contains no policy and no retries; package admin decides which commands a cluster needs.
//
// Every decoder is tested against the recorded responses of Ceph 16, 18 and 20 (package recorded). Errors keep their class of
// package fault. The package must not import a service or Kubernetes.
package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
)

// Conn sends commands to the monitors and to the manager. ceph.Cluster implements it.
type Conn interface {
	Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error)
	Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error)
}

// args are the arguments of a command, keyed by the names in Ceph's command descriptions.
type args = map[string]any

func request(prefix string, a args) map[string]any {
	cmd := map[string]any{"prefix": prefix}
	maps.Copy(cmd, a)
	return cmd
}

// mon sends a command to the monitors and ignores its output.
func mon(ctx context.Context, c Conn, prefix string, a args) error {
	_, err := c.Mon(ctx, request(prefix, a), nil)
	return err
}

// mgr sends a command to the manager and ignores its output.
func mgr(ctx context.Context, c Conn, prefix string, a args) error {
	_, err := c.Mgr(ctx, request(prefix, a), nil)
	return err
}

// monJSON sends a command to the monitors and decodes the response.
func monJSON[T any](ctx context.Context, c Conn, prefix string, a args) (T, error) {
	out, err := c.Mon(ctx, request(prefix, a), nil)
	return decode[T](prefix, out, err)
}

// mgrJSON sends a command to the manager and decodes the response.
func mgrJSON[T any](ctx context.Context, c Conn, prefix string, a args) (T, error) {
	out, err := c.Mgr(ctx, request(prefix, a), nil)
	return decode[T](prefix, out, err)
}

func decode[T any](prefix string, out []byte, err error) (T, error) {
	var response, none T
	if err != nil {
		return none, err
	}
	if err := json.Unmarshal(out, &response); err != nil {
		return none, fmt.Errorf("decode the response to %q: %w", prefix, err)
	}
	return response, nil
}
