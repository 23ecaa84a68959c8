package volumecmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/headroom"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

func volumeReclaim() *cobra.Command {
	var full bool
	cmd := &cobra.Command{
		Use: "reclaim [NAME]", Short: "Return a volume's unused space to the cluster",
		Example: "  holdfast volume reclaim data\n  holdfast volume reclaim data --full",
		Long: "If the volume is mounted on this machine, its file system reports the unused blocks to the cluster (fstrim). " +
			"If no node uses the volume, the command frees the blocks that contain only zeros (rbd sparsify), " +
			"and reads the whole volume for this. " +
			"`holdfastd csi --trim-every` trims mounted volumes automatically every week.\n\n" +
			"An encrypted volume releases space only while it is mounted on a node whose kernel has rbd and dm-crypt. " +
			"Elsewhere a trim would allocate the whole volume, and the command refuses it." +
			"\n\n" +
			"When the cluster is full, deleting files and trimming will hang, because both need to write. --full temporarily lets clients write: " +
			"it raises the full ratio to 1 % above the fullest OSD, to 96.5 % at most, and sets it back at the end. If the command is killed, " +
			"its next run sets the ratio back, unless the supervisor of `holdfast up` does so first. Without NAME, " +
			"--full waits until you have freed enough " +
			"space yourself, for 10 minutes at most. It needs the program `ceph` and the key of the Ceph administrator.",
		Args: func(cmd *cobra.Command, args []string) error {
			if full {
				return cobra.MaximumNArgs(1)(cmd, args)
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
		ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !full {
				return reclaimOne(cmd, args[0], nil)
			}
			ceph, err := adminCephTool(cmd)
			if err != nil {
				return err
			}
			if len(args) == 1 {
				return reclaimOne(cmd, args[0], ceph)
			}
			if _, err := headroom.Restore(cmd.Context(), ceph); err != nil {
				return err
			}
			now, err := headroom.Look(cmd.Context(), ceph)
			if err != nil {
				return err
			}
			return whileWritable(cmd, ceph, func(ctx context.Context) error { return awaitFreeSpace(ctx, cmd, ceph, now.Ratio) })
		},
	}
	cmd.Flags().BoolVar(&full, "full", false, "temporarily raise the full ratio, so that clients can write to a full cluster")
	cmd.Flags().String("ceph-conf", "", "Ceph configuration file with the cluster's address and admin key, for --full (default: the file in "+
		"--data-dir, otherwise Ceph's default file)")
	console.AddOutputFlag(cmd)
	return cmd
}

// reclaimOne reclaims a volume's space. If a cluster is given, it raises that cluster's full ratio until the work is done.
func reclaimOne(cmd *cobra.Command, name string, full headroom.Cluster) error {
	return connect.WithClient(cmd, func(ctx context.Context, c *csiclient.Client, driver storage.Driver) error {
		v, err := c.Find(ctx, name, driver)
		if err != nil {
			return err
		}
		var done volumeapi.Reclaimed
		if full == nil {
			ctx, cancel := context.WithTimeout(cmd.Context(), searchTimeout)
			defer cancel()
			done, err = c.Reclaim(ctx, v)
		} else {
			err = whileWritable(cmd, full, func(ctx context.Context) (err error) {
				done, err = reclaimAll(ctx, func(ctx context.Context) (volumeapi.Reclaimed, error) { return c.Reclaim(ctx, v) })
				return err
			})
		}
		if err != nil {
			return fmt.Errorf("reclaim space of volume %s: %w", v.Name, err)
		}
		done.Name = v.Name
		return console.Emit(cmd, done, reclaimTable(done), nil)
	})
}

func volumeRewrap() *cobra.Command {
	var all, dryRun bool
	var secretsFile string
	cmd := &cobra.Command{
		Use: "rewrap NAME|--all", Short: "Re-encrypt the keys of encrypted volumes with a new passphrase",
		Long: "Every encrypted volume has its own key. Holdfast stores the key only in encrypted (wrapped) form, and the passphrase decrypts " +
			"it. After you change the passphrase, `rewrap` encrypts the keys of a volume and its snapshots, or of all volumes, " +
			"with the new passphrase.\n\n" +
			"A cluster created by `holdfast up` stores the new passphrase as its second one. `holdfast volume change-passphrase` activates it.\n\n" +
			"The data and its key do not change. Someone who has the key, or the old passphrase and an old copy of the wrapped key, " +
			"can still read the data. To prevent this, copy the data to a new volume.\n\n" +
			"--secrets-file gives the new passphrase as encryptionPassphrase and the old one as encryptionPassphraseOld. " +
			"Both are merged with the values in DIR/csi/secrets.yaml (CreateVolumeSecret). A new passphrase that YAML would alter is refused: " +
			"put it in single quotes. " +
			"A KMS that uses a file reads the passphrase from that file, and Vault uses the newest version of its key.\n\n" +
			"Before you start, put the new passphrase into the nodes' Secret, and the old one as encryptionPassphraseOld. " +
			"A node that has only the old passphrase cannot open a volume whose key was rewrapped.",
		Example: "  holdfast volume rewrap data --secrets-file /root/new-passphrase.yaml",
		Args: func(_ *cobra.Command, args []string) error {
			if all == (len(args) == 1) || len(args) > 1 {
				return errors.New("use either the NAME of one volume or --all")
			}
			return nil
		},
		ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		RunE: func(cmd *cobra.Command, args []string) error {
			return connect.WithClient(cmd, func(_ context.Context, c *csiclient.Client, driver storage.Driver) error {
				ctx, cancel := context.WithTimeout(cmd.Context(), searchTimeout)
				defer cancel()
				secrets, err := c.Secrets(secretsFile)
				if err != nil {
					return err
				}
				name := ""
				if !all {
					name = args[0]
				}
				wanted, err := encryptedRecords(ctx, c, driver, name)
				if err != nil {
					return err
				}
				if dryRun {
					var changes []string
					for _, r := range wanted {
						changes = append(changes, fmt.Sprintf("~ %s %q: KMS %q would rewrap its key", r.Kind, r.Name, r.Encryption))
					}
					return console.EmitDryRun(cmd, "", changes...)
				}
				return rewrap(ctx, cmd, c, wanted, secrets)
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "all encrypted volumes and snapshots")
	cmd.Flags().StringVar(&secretsFile, "secrets-file", "", "YAML or JSON file with encryptionPassphrase and encryptionPassphraseOld")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show which keys would be re-encrypted")
	console.AddOutputFlag(cmd)
	return cmd
}

// encryptedRecords returns all encrypted volumes and snapshots, or the named volume with its snapshots.
func encryptedRecords(ctx context.Context, c *csiclient.Client, driver storage.Driver, name string) ([]volumeapi.Record, error) {
	id := ""
	if name != "" {
		v, err := c.Find(ctx, name, driver)
		if err != nil {
			return nil, err
		}
		id = v.ID
	}
	all, err := c.Admin().AllRecords(ctx)
	if err != nil {
		return nil, err
	}
	wanted := slices.DeleteFunc(all, func(r volumeapi.Record) bool {
		mine := id == "" || r.ID == id || r.Kind == "snapshot" && r.Origin != nil && r.Origin.ID == id
		isOfPeer := id == "" && r.Context[volumeid.SenderKey] != "" // a standby copy that is still locked
		return r.Encryption == "" || r.State != "ready" || !mine || isOfPeer
	})
	if id != "" && len(wanted) == 0 {
		return nil, fault.New(fault.Precondition, "volume %s is not encrypted: there is no key to wrap", name)
	}
	return wanted, nil
}

// rewrapOutcome is the result for one volume or snapshot.
type rewrapOutcome struct {
	Name  string `json:"name"`
	Kind  string `json:"kind"`
	KMS   string `json:"kms"`
	Error string `json:"error,omitempty"`
}

func rewrap(ctx context.Context, cmd *cobra.Command, c *csiclient.Client, wanted []volumeapi.Record, secrets map[string]string) error {
	dir, dirErr := connect.DataDir(cmd)
	effective, err := c.Secrets("")
	if err := errors.Join(dirErr, err); err != nil {
		return err
	}
	table, hint, next := &console.Table{Header: []string{"NAME", "KIND", "KMS", "OUTCOME"}}, "", ""
	if slices.ContainsFunc(wanted, func(r volumeapi.Record) bool { return r.Encryption == kms.Default }) {
		volumes := &wrappedVolumes{client: c, dir: dir, progress: cmd.ErrOrStderr()}
		if hint, err = prepareRewrap(ctx, volumes, dir, effective, secrets); err != nil {
			return err
		}
	}
	list := []rewrapOutcome{}
	var failed error
	for _, r := range wanted {
		o := rewrapOutcome{Name: r.Name, Kind: r.Kind, KMS: r.Encryption}
		outcome := "rewrapped"
		_, err := c.Admin().Rewrap(ctx, volumeapi.RewrapRequest{ID: r.ID, Secrets: secrets})
		if errors.Is(err, fault.Denied) && hint != "" && secrets[kms.OldPassphrase] == effective[kms.OldPassphrase] {
			moved := maps.Clone(secrets) // prepareRewrap has given the keys of the replaced passphrase to the active one
			moved[kms.OldPassphrase] = effective[kms.Passphrase]
			_, err = c.Admin().Rewrap(ctx, volumeapi.RewrapRequest{ID: r.ID, Secrets: moved})
		}
		if err != nil {
			o.Error, outcome = err.Error(), "! unchanged: "+err.Error()
			failed = fmt.Errorf("rewrap %s %s: %w", r.Kind, r.Name, err)
		} else if r.Encryption == kms.Default {
			next = hint
		}
		list = append(list, o)
		table.Rows = append(table.Rows, []string{o.Name, o.Kind, o.KMS, outcome})
	}
	err = console.Emit(cmd, list, table, nil)
	fmt.Fprint(cmd.ErrOrStderr(), next)
	return errors.Join(err, failed)
}
