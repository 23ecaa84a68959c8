// Package bucketcmd has `holdfast bucket`: S3 buckets and their users.
package bucketcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

// BucketCommand returns `holdfast bucket`.
func BucketCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "bucket", Short: "Manage S3 buckets and their users",
		Long: "These commands manage the object store of a cluster that runs an S3 gateway: `holdfast up --s3` starts one. " +
			"Use any S3 client to write and read objects.",
	}
	cmd.AddCommand(bucketCreate(), bucketList(), bucketShow(), bucketSet(), bucketProtect(), bucketDelete(), bucketUserCommand())
	return cmd
}

// WithStore calls the given function with the object store of the cluster in --data-dir.
func WithStore(cmd *cobra.Command, do func(context.Context, *s3.Store) error) error {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	access, err := s3.Load(dir)
	if err != nil {
		return err
	}
	store, err := s3.Open(access)
	if err != nil {
		return err
	}
	defer store.Close()
	return do(cmd.Context(), store)
}

// bucketOutput is a bucket as -o json prints it.
type bucketOutput struct {
	Name         string     `json:"name"`
	Owner        string     `json:"owner"`
	Objects      int64      `json:"objects"`
	Bytes        int64      `json:"bytes"`
	QuotaBytes   int64      `json:"quota_bytes,omitempty"`
	QuotaObjects int64      `json:"quota_objects,omitempty"`
	Created      *time.Time `json:"created,omitempty"`
	URL          string     `json:"url"`
	// Damaged is set if the bucket's index cannot be read. Its usage and quota are then unknown.
	Damaged bool `json:"damaged,omitempty"`
}

func bucketOutputOf(store *s3.Store, b s3.Bucket) bucketOutput {
	out := bucketOutput{
		Name: b.Name, Owner: b.Owner, Objects: b.Objects, Bytes: int64(b.Bytes), QuotaBytes: int64(b.Quota.Bytes), QuotaObjects: b.Quota.Objects,
		URL: store.Endpoint() + "/" + b.Name, Damaged: b.IsDamaged,
	}
	if !b.Created.IsZero() {
		out.Created = &b.Created
	}
	return out
}

// quotaText formats a quota.
func quotaText(q s3.Quota) string {
	switch {
	case q == s3.Quota{}:
		return "none"
	case q.Bytes == 0:
		return fmt.Sprintf("%d objects", q.Objects)
	case q.Objects == 0:
		return q.Bytes.String()
	}
	return fmt.Sprintf("%s, %d objects", q.Bytes, q.Objects)
}

// quotaFlags are the flags that limit how much a bucket or a user may store.
type quotaFlags struct {
	bytes   string
	objects int64
}

func (f *quotaFlags) add(cmd *cobra.Command, of string) {
	cmd.Flags().StringVar(&f.bytes, "quota", "0", "maximum size of "+of+", such as 100GiB; 0: no limit")
	cmd.Flags().Int64Var(&f.objects, "quota-objects", 0, "maximum number of objects in "+of+"; 0: no limit")
}

func (f *quotaFlags) quota() (q s3.Quota, err error) {
	if q.Bytes, err = console.ParseBytes(f.bytes); err != nil {
		return q, fmt.Errorf("--quota: %w", err)
	}
	if q.Bytes < 0 || f.objects < 0 {
		return q, fault.New(fault.Invalid, "a quota cannot be negative")
	}
	q.Objects = f.objects
	return q, nil
}

func bucketCreate() *cobra.Command {
	var user string
	var versions, locks bool
	var quota quotaFlags
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a bucket", Args: cobra.ExactArgs(1),
		Long: "The bucket belongs to --user, or to the only user if there is one. With --versions, it keeps earlier versions of objects that " +
			"are overwritten or deleted. With --object-lock, clients can also protect objects from deletion for a period; " +
			"this cannot be turned on later.",
		Example: "  holdfast bucket create holidays --user photos --quota 100GiB\n  holdfast bucket create letters --versions",
		RunE: func(cmd *cobra.Command, args []string) error {
			bounds, err := quota.quota()
			if err != nil {
				return err
			}
			return WithStore(cmd, func(ctx context.Context, store *s3.Store) error {
				owner, err := ownerOf(ctx, store, user)
				if err != nil {
					return err
				}
				b, err := store.CreateBucketWith(ctx, owner, args[0], s3.BucketOptions{Versions: versions, Locks: locks, Quota: bounds})
				if err != nil {
					return err
				}
				return console.Emit(cmd, bucketOutputOf(store, b), nil, func(w io.Writer) {
					fmt.Fprintf(w, "bucket %s of user %s: %s/%s\n", b.Name, b.Owner, store.Endpoint(), b.Name)
				})
			})
		},
	}
	cmd.Flags().StringVar(&user, "user", "", "owner of the bucket")
	cmd.Flags().BoolVar(&versions, "versions", false, "keep earlier versions of objects")
	cmd.Flags().BoolVar(&locks, "object-lock", false, "enable S3 Object Lock, which lets clients protect objects from deletion for a period")
	quota.add(cmd, "the bucket")
	console.AddOutputFlag(cmd)
	return cmd
}

// ownerOf returns the given user. If that is "", it returns the store's only user.
func ownerOf(ctx context.Context, store *s3.Store, user string) (string, error) {
	if user != "" {
		return user, nil
	}
	names, err := store.Users(ctx)
	switch {
	case err != nil:
		return "", err
	case len(names) == 0:
		return "", fault.New(fault.Precondition, "there is no user to own the bucket: create one with `holdfast bucket user create NAME`")
	case len(names) > 1:
		return "", fault.New(fault.Precondition, "there are %d users: choose the bucket's owner with --user", len(names))
	}
	return names[0], nil
}

func bucketList() *cobra.Command {
	var user string
	cmd := &cobra.Command{
		Use: "list", Short: "List buckets and their usage", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return WithStore(cmd, func(ctx context.Context, store *s3.Store) error {
				list, err := store.Buckets(ctx, user)
				if err != nil {
					return err
				}
				out, table := []bucketOutput{}, &console.Table{Header: []string{"NAME", "USER", "OBJECTS", "STORED", "QUOTA"}}
				for _, b := range list {
					out = append(out, bucketOutputOf(store, b))
					row := []string{b.Name, b.Owner, strconv.FormatInt(b.Objects, 10), b.Bytes.String(), quotaText(b.Quota)}
					if b.IsDamaged {
						row = []string{b.Name, b.Owner, "damaged", "unknown", "unknown"}
					}
					table.Rows = append(table.Rows, row)
				}
				if damage := s3.RequireIntact(list...); damage != nil {
					fmt.Fprintln(cmd.ErrOrStderr(), "warning:", damage)
				}
				return console.Emit(cmd, out, table, nil)
			})
		},
	}
	cmd.Flags().StringVar(&user, "user", "", "list only this user's buckets")
	console.AddOutputFlag(cmd)
	return cmd
}

func bucketShow() *cobra.Command {
	cmd := &cobra.Command{
		Use: "show NAME", Short: "Show a bucket", Args: cobra.ExactArgs(1), Example: "  holdfast bucket show holidays",
		RunE: func(cmd *cobra.Command, args []string) error {
			return WithStore(cmd, func(ctx context.Context, store *s3.Store) error {
				b, err := store.Bucket(ctx, args[0])
				if err = cmp.Or(err, s3.RequireIntact(b)); err != nil {
					return err
				}
				return console.Emit(cmd, bucketOutputOf(store, b), nil, func(w io.Writer) {
					fmt.Fprintf(w, "%s\n  user:    %s\n  stored:  %s in %d objects\n  quota:   %s\n  URL:     %s/%s\n",
						b.Name, b.Owner, b.Bytes, b.Objects, quotaText(b.Quota), store.Endpoint(), b.Name)
				})
			})
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func bucketSet() *cobra.Command {
	var versions bool
	var quota quotaFlags
	cmd := &cobra.Command{
		Use: "set NAME", Short: "Change a bucket's quota, or turn on versioning", Args: cobra.ExactArgs(1),
		Example: "  holdfast bucket set holidays --quota 200GiB\n  holdfast bucket set holidays --versions",
		RunE: func(cmd *cobra.Command, args []string) error {
			bounds, err := quota.quota()
			if err != nil {
				return err
			}
			return WithStore(cmd, func(ctx context.Context, store *s3.Store) error {
				b, err := store.Bucket(ctx, args[0])
				if err = cmp.Or(err, s3.RequireIntact(b)); err != nil {
					return err
				}
				if versions {
					if err := store.KeepVersions(ctx, b); err != nil {
						return err
					}
				}
				if !cmd.Flags().Changed("quota") {
					bounds.Bytes = b.Quota.Bytes
				}
				if !cmd.Flags().Changed("quota-objects") {
					bounds.Objects = b.Quota.Objects
				}
				if bounds == b.Quota {
					return nil
				}
				return store.SetBucketQuota(ctx, b, bounds)
			})
		},
	}
	cmd.Flags().BoolVar(&versions, "versions", false, "enable versioning: keep earlier versions of objects from now on")
	quota.add(cmd, "the bucket")
	return cmd
}
