package volumecmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
)

func volumeWords(ctx context.Context, c *csiclient.Client, v csiclient.Volume) []string {
	return volumeops.Arguments(ctx, c, "volume", v.Name, v.Driver)
}

func printMountHint(ctx context.Context, cmd *cobra.Command, c *csiclient.Client, v csiclient.Volume, block bool) {
	words := slices.Insert(volumeWords(ctx, c, v), 1, "/mnt/"+v.Name)
	if block {
		words = append(words, "--block")
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "next: %s volume mount %s\n", console.Self(cmd), shell.Join(words...))
}

func volumeOperations(cmd *cobra.Command, c *csiclient.Client) volumeops.Volumes {
	dir, _ := connect.DataDir(cmd) // the client has needed it
	return volumeops.Volumes{Client: c, Command: console.Self(cmd), Supervisor: jsonrpc.NewUnixClient(supervisorapi.Socket(dir))}
}

func progressLines(cmd *cobra.Command) func(string) {
	return func(line string) { fmt.Fprintln(cmd.ErrOrStderr(), line) }
}
