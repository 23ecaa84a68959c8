package machinecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/clientfile"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

type clientImport struct {
	kubernetes      bool
	namespace, keys string
}

func clientImportCommand() *cobra.Command {
	var c clientImport
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Make this machine or a Kubernetes cluster a client",
		Long: "FILE comes from `holdfast client export`; - reads standard input. The command checks that the cluster accepts the keys, stores " +
			"them in --data-dir, and starts the services for volumes. From then on, `holdfast volume`, `status`, `up` and `down` work on this " +
			"machine.\n\nWith --kubernetes, the command changes nothing on this machine. It prints the CSI driver's namespace, ConfigMap and " +
			"Secrets, and a policy that protects their passphrase, for `kubectl apply`.",
		Example: "  holdfast client import laptop.client.json\n  holdfast client import lab.client.json --kubernetes | kubectl apply -f -",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			file, err := readClientFile(cmd, args[0])
			switch {
			case err != nil:
				return err
			case c.kubernetes:
				return c.printObjects(cmd, file)
			case cmd.Flags().Changed("namespace"):
				return fault.New(fault.Invalid, "--namespace needs --kubernetes")
			}
			return c.start(cmd, file)
		},
	}
	cmd.Flags().BoolVar(&c.kubernetes, "kubernetes", false, "print the objects for a Kubernetes cluster")
	cmd.Flags().StringVarP(&c.namespace, "namespace", "n", manifests.Namespace, "with --kubernetes: the namespace of the CSI driver")
	cmd.Flags().StringVar(&c.keys, "keys", "", "`file` from \"holdfast keys export\" on this client, with the passphrase of encrypted volumes")
	cmd.MarkFlagsMutuallyExclusive("kubernetes", "keys")
	return cmd
}

func readClientFile(cmd *cobra.Command, path string) (clientfile.File, error) {
	if path == "-" {
		return clientfile.Parse(cmd.InOrStdin())
	}
	in, err := os.Open(path)
	if err != nil {
		return clientfile.File{}, err
	}
	defer in.Close()
	file, err := clientfile.Parse(in)
	if err != nil {
		return file, fmt.Errorf("%s: %w", path, err)
	}
	return file, nil
}

func (c clientImport) printObjects(cmd *cobra.Command, file clientfile.File) error {
	config, err := file.ClusterMap()
	if err != nil {
		return err
	}
	objects := manifests.Objects(file.FSID, config, manifests.Users{Entities: file.Users()})
	manifest, err := manifests.Manifest(manifests.InNamespace(c.namespace, objects))
	if err != nil {
		return err
	}
	if file.IsLocal() {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: the client file has a loopback address, so other machines cannot reach the Ceph cluster")
	}
	_, err = cmd.OutOrStdout().Write(manifest)
	return err
}

// start starts a supervisor that imports the file. The keys reach it through inherited descriptors.
func (c clientImport) start(cmd *cobra.Command, file clientfile.File) error {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	if id, err := config.ReadIdentity(dir); err == nil && id.Client == "" {
		return fault.New(fault.Precondition, "%s contains a cluster, so it cannot also be a client: "+
			"import the file on another machine, or with another --data-dir", dir)
	}
	if isSupervised(cmd.Context(), dir) {
		if stored, _ := os.ReadFile(supervisorapi.ClientFile(dir)); !bytes.Equal(stored, file.Encode()) || c.keys != "" {
			return fault.New(fault.Busy, "a client is running in %s: to replace its file, run `%s down`, then repeat this command", dir,
				console.Self(cmd))
		}
		fmt.Fprintln(cmd.ErrOrStderr(), "already imported")
		return finishUp(cmd, dir)
	}
	content, err := pipeWith(file.Encode())
	if err != nil {
		return err
	}
	defer content.Close()
	args, inherited := append(baseArgs(dir), "--client-fd", "4"), []*os.File{content}
	if c.keys != "" {
		keys, err := os.Open(c.keys)
		if err != nil {
			return fmt.Errorf("--keys: %w", err)
		}
		defer keys.Close()
		args, inherited = append(args, "--client-keys-fd", "5"), append(inherited, keys)
	}
	show, unit := console.NewProgress(cmd.ErrOrStderr()), needsUnit(cmd.Context(), dir)
	_, noPassphrase := passphrase.Read(dir)
	err = startSupervisor(cmd.Context(), args, unit, show.Event, inherited...)
	show.Close()
	if err == nil && noPassphrase != nil && c.keys == "" {
		warnOfEncryptedVolumes(cmd, dir)
	}
	return endUp(cmd, dir, unit, err)
}

// warnOfEncryptedVolumes warns if a machine with a new passphrase has joined a client that already has encrypted volumes.
func warnOfEncryptedVolumes(cmd *cobra.Command, dir string) {
	ctx, cancel := context.WithTimeout(cmd.Context(), listClientsTimeout)
	defer cancel()
	if counts, err := volumeapi.NewClient(volumeapi.Socket(dir)).Counts(ctx); err == nil && counts.Encrypted[kms.Default] > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: this machine lacks the passphrase of the client's encrypted volumes. Run `holdfast keys export "+
			"FILE` on the machine that created them. Then run `%s down` here, and repeat this command with --keys FILE\n", console.Self(cmd))
	}
}

// pipeWith returns the reading end of a pipe that holds data. The data must fit into the pipe's buffer of 64 KiB.
func pipeWith(data []byte) (*os.File, error) {
	read, write, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("create a pipe: %w", err)
	}
	_, err = io.Copy(write, bytes.NewReader(data))
	if err = errors.Join(err, write.Close()); err != nil {
		return nil, errors.Join(fmt.Errorf("write to a pipe: %w", err), read.Close())
	}
	return read, nil
}
