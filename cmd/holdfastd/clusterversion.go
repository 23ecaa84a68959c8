package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
)

// clusterVersionCommand serves the operator, which runs it in an image before it rolls that image out.
func clusterVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "cluster-version", Short: "Print the newest cluster version that this program supports", Args: cobra.NoArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintln(cmd.OutOrStdout(), "cluster version", clusterversion.Current)
		},
	}
}
