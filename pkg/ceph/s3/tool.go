package s3

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Tool is Ceph's radosgw-admin for one object store. It works on the store's pools, so it needs no gateway.
type Tool struct {
	Runner command.Runner
	Args   []string       // arguments that select the cluster, Ceph user and store
	Key    storage.Secret // the Ceph user's key; empty if Args specify a keyring
}

// Zone returns the arguments that select a store in Ceph's programs. Each store has its own realm, zone group and zone, all named after the
// store, so that several stores can coexist.
func Zone(store string) []string {
	return []string{"--rgw-realm", store, "--rgw-zonegroup", store, "--rgw-zone", store}
}

func (t Tool) command(args ...string) command.Cmd {
	cmd := command.Cmd{Name: "radosgw-admin", Args: slices.Concat(t.Args, args)}
	if key := t.Key.Reveal(); key != "" {
		cmd.Args, cmd.Stdin = append(cmd.Args, "--keyfile", "-"), strings.NewReader(key)
	}
	return cmd
}

// Run returns the tool's output, which may contain keys.
func (t Tool) Run(ctx context.Context, args ...string) ([]byte, error) {
	out, err := t.Runner.Run(ctx, t.command(args...))
	return out.Stdout, err
}

// EndKeys revokes all keys of a user. The user and its buckets stay. A missing user is not an error.
func (t Tool) EndKeys(ctx context.Context, user string) error {
	keys, _, err := t.keysOf(ctx, user)
	if err != nil {
		return err
	}
	return t.removeKeys(ctx, user, keys)
}

// RenewAdministrator gives the admin user a new key, and revokes the old ones. A missing user is not an error.
func (t Tool) RenewAdministrator(ctx context.Context) error {
	old, exists, err := t.keysOf(ctx, Administrator)
	if err != nil || !exists {
		return err
	}
	if _, err := t.Run(ctx, "key", "create", "--uid", Administrator, "--key-type", "s3", "--gen-access-key", "--gen-secret"); err != nil {
		return fmt.Errorf("create a key for user %s: %w", Administrator, err)
	}
	return t.removeKeys(ctx, Administrator, old)
}

// Users returns the names of all users.
func (t Tool) Users(ctx context.Context) ([]string, error) { return t.list(ctx, "user") }

// Buckets returns the names of a user's buckets.
func (t Tool) Buckets(ctx context.Context, user string) ([]string, error) {
	return t.list(ctx, "bucket", "--uid", user)
}

func (t Tool) list(ctx context.Context, kind string, flags ...string) (names []string, err error) {
	out, err := t.Run(ctx, append([]string{kind, "list"}, flags...)...)
	if err == nil {
		err = json.Unmarshal(out, &names)
	}
	if err != nil {
		return nil, fmt.Errorf("list the %ss: %w", kind, err)
	}
	return names, nil
}

// RemoveUser fails for a user that has buckets, or does not exist.
func (t Tool) RemoveUser(ctx context.Context, user string) error {
	_, err := t.Run(ctx, "user", "rm", "--uid", user)
	return err
}

func (t Tool) keysOf(ctx context.Context, user string) (keys []storedKey, exists bool, err error) {
	users, err := t.Users(ctx) // the exit status of `user info` does not distinguish a missing user from other errors
	if err != nil || !slices.Contains(users, user) {
		return nil, false, err
	}
	out, err := t.Run(ctx, "user", "info", "--uid", user)
	if err == nil {
		keys, err = keysIn(out)
	}
	if err != nil {
		return nil, true, fmt.Errorf("look up user %s: %w", user, err)
	}
	return keys, true, nil
}

func (t Tool) removeKeys(ctx context.Context, user string, keys []storedKey) error {
	for _, k := range keys {
		if _, err := t.Run(ctx, "key", "rm", "--uid", user, "--key-type", "s3", "--access-key="+k.ID); err != nil {
			return fmt.Errorf("remove a key of user %s: %w", user, err)
		}
	}
	return nil
}

// keysIn parses a user's keys from the tool's output.
func keysIn(out []byte) ([]storedKey, error) {
	var user struct {
		Keys []storedKey `json:"keys"`
	}
	if err := json.Unmarshal(out, &user); err != nil {
		return nil, fault.New(fault.Unavailable, "cannot parse the output of radosgw-admin") // the output may contain keys, and is not shown
	}
	return user.Keys, nil
}
