package bucketcmd

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

func bucketUserCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "user", Short: "Manage S3 users and their keys",
	}
	cmd.AddCommand(bucketUserCreate(), bucketUserList(), bucketUserDelete(), bucketUserRotate())
	return cmd
}

// userOutput is a user as -o json prints it. It includes the secret key only when the key was just created.
type userOutput struct {
	Name       string   `json:"name"`
	AccessKeys []string `json:"access_keys,omitempty"`
	AccessKey  string   `json:"access_key,omitempty"`
	SecretKey  string   `json:"secret_key,omitempty"`
	Endpoint   string   `json:"endpoint,omitempty"`
	Remote     string   `json:"remote_endpoint,omitempty"` // the address for clients on other machines
	CA         string   `json:"ca,omitempty"`
	QuotaBytes int64    `json:"quota_bytes,omitempty"`
	QuotaCount int64    `json:"quota_objects,omitempty"`
}

// printKey prints a new key with example client commands. None of the commands takes the key as an argument.
func printKey(cmd *cobra.Command, store *s3.Store, user string, key s3.Key) error {
	ca := ""
	if dir, err := connect.DataDir(cmd); err == nil {
		if status, err := connect.CurrentStatus(cmd.Context(), dir); err == nil && status.S3 != nil {
			ca = status.S3.CA
		}
	}
	out := userOutput{
		Name: user, AccessKey: key.ID, SecretKey: key.Secret.Reveal(), Endpoint: store.Endpoint(), Remote: store.RemoteEndpoint(), CA: ca,
	}
	return console.Emit(cmd, out, nil, func(w io.Writer) { printClientLines(w, console.Self(cmd), out) })
}

func bucketUserCreate() *cobra.Command {
	var display string
	var quota quotaFlags
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a user, and print its key once", Args: cobra.ExactArgs(1),
		Example: "  holdfast bucket user create photos\n  holdfast bucket user create backup --quota 2TiB -o json",
		RunE: func(cmd *cobra.Command, args []string) error {
			bounds, err := quota.quota()
			if err != nil {
				return err
			}
			return WithStore(cmd, func(ctx context.Context, store *s3.Store) error {
				u, err := store.CreateUser(ctx, args[0], display)
				if err != nil {
					return err
				}
				if len(u.Keys) == 0 {
					return fault.New(fault.Unavailable, "the S3 gateway returned no key for user %s: create one with `holdfast bucket user rotate %s`",
						u.Name, shell.Quote(u.Name))
				}
				if bounds != (s3.Quota{}) {
					if err := store.SetUserQuota(ctx, u.Name, bounds); err != nil {
						return errors.Join(err, printKey(cmd, store, u.Name, u.Keys[0])) // this is the only time that the key is shown
					}
				}
				return printKey(cmd, store, u.Name, u.Keys[0])
			})
		},
	}
	cmd.Flags().StringVar(&display, "display-name", "", "display name (default: NAME)")
	quota.add(cmd, "all buckets of the user")
	console.AddOutputFlag(cmd)
	return cmd
}

func bucketUserList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List S3 users and their access key IDs", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return WithStore(cmd, func(ctx context.Context, store *s3.Store) error {
				names, err := store.Users(ctx)
				if err != nil {
					return err
				}
				out, table := []userOutput{}, &console.Table{Header: []string{"NAME", "KEYS", "QUOTA"}}
				for _, name := range names {
					u, err := store.User(ctx, name)
					if errors.Is(err, fault.NotFound) { // deleted meanwhile
						continue
					}
					if err != nil {
						return err
					}
					one := userOutput{Name: u.Name, QuotaBytes: int64(u.Quota.Bytes), QuotaCount: u.Quota.Objects}
					for _, k := range u.Keys {
						one.AccessKeys = append(one.AccessKeys, k.ID)
					}
					out = append(out, one)
					table.Rows = append(table.Rows, []string{u.Name, strconv.Itoa(len(u.Keys)), quotaText(u.Quota)})
				}
				return console.Emit(cmd, out, table, nil)
			})
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func bucketUserDelete() *cobra.Command {
	return &cobra.Command{
		Use: "delete NAME", Short: "Delete a user that has no buckets", Args: cobra.ExactArgs(1),
		Example: "  holdfast bucket user delete photos",
		RunE: func(cmd *cobra.Command, args []string) error {
			return WithStore(cmd, func(ctx context.Context, store *s3.Store) error { return store.DeleteUser(ctx, args[0]) })
		},
	}
}

func bucketUserRotate() *cobra.Command {
	var keep bool
	var revoke string
	cmd := &cobra.Command{
		Use: "rotate NAME", Short: "Give a user a new key and revoke the old keys", Args: cobra.ExactArgs(1),
		Long: "The new key is printed once. Clients with an old key are refused from then on. With --keep-old, old keys stay valid, " +
			"so that you can change the clients one after another; afterwards, --revoke revokes an old key without creating a new one.",
		Example: "  holdfast bucket user rotate photos --keep-old\n  holdfast bucket user rotate photos --revoke 0PN5J17HBGZHT7JJ3X82",
		RunE: func(cmd *cobra.Command, args []string) error {
			return WithStore(cmd, func(ctx context.Context, store *s3.Store) error {
				before, err := store.User(ctx, args[0])
				if err != nil {
					return err
				}
				if revoke != "" {
					if !slices.ContainsFunc(before.Keys, func(k s3.Key) bool { return k.ID == revoke }) {
						return fault.New(fault.NotFound, "user %s has no key %s", args[0], revoke)
					}
					return store.RemoveKey(ctx, args[0], revoke)
				}
				key, err := store.AddKey(ctx, args[0])
				if err != nil {
					return err
				}
				// Print the new key before revoking the old keys, or the user could be left without any key.
				if err := printKey(cmd, store, args[0], key); err != nil || keep {
					return err
				}
				return store.RemoveKeys(ctx, before)
			})
		},
	}
	cmd.Flags().BoolVar(&keep, "keep-old", false, "keep the old keys valid")
	cmd.Flags().StringVar(&revoke, "revoke", "", "revoke this access `KEY` instead of creating a new key")
	cmd.MarkFlagsMutuallyExclusive("keep-old", "revoke")
	console.AddOutputFlag(cmd)
	return cmd
}
