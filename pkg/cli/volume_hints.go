//go:build linux

package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/internal/text/shell"
	"github.com/holdfast-storage/holdfast/pkg/rpc/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// unambiguous returns the arguments that select a volume or snapshot in a hint: its name, plus --type unless the name is unique across
// the drivers.
func unambiguous(ctx context.Context, c *csiclient.Client, kind, name string, driver storage.Driver) []string {
	records, err := c.Admin().Lookup(ctx, volumeapi.Query{Kind: kind, Name: name, Adopted: true})
	if err != nil || slices.ContainsFunc(records, func(r volumeapi.Record) bool { return r.Driver != driver }) {
		return []string{name, "--type", kindOf(driver)}
	}
	return []string{name}
}

func volumeWords(ctx context.Context, c *csiclient.Client, v csiclient.Volume) []string {
	return unambiguous(ctx, c, "volume", v.Name, v.Driver)
}

func printMountHint(ctx context.Context, cmd *cobra.Command, c *csiclient.Client, v csiclient.Volume, block bool) {
	words := slices.Insert(volumeWords(ctx, c, v), 1, "/mnt/"+v.Name)
	if block {
		words = append(words, "--block")
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "next: %s volume mount %s\n", self(cmd), shell.Join(words...))
}
