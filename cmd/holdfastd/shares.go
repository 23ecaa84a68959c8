package main

import (
	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor"
)

func sharesCommand() *cobra.Command {
	var socket, address, certsDir string
	cmd := &cobra.Command{
		Use: "shares", Short: "Run Samba and NFS-Ganesha for the shares of a cluster",
		Long: "The supervisor starts this process on the machine that serves the shares of `holdfast share add`, and configures it through " +
			"the socket. On Kubernetes, it is the pod of a Share, which the operator configures through --listen.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			log, err := loggerOf(cmd)
			if err != nil {
				return err
			}
			if address != "" {
				return supervisor.ServeSharesInPod(cmd.Context(), address, certsDir, log)
			}
			return supervisor.ServeShares(cmd.Context(), socket, log)
		},
	}
	cmd.Flags().StringVar(&socket, "socket", "/run/holdfast/shares.sock", "unix socket for the supervisor; only root can open it")
	cmd.Flags().StringVar(&address, "listen", "", "`HOST:PORT` for the operator, with mutual TLS, instead of the socket")
	cmd.Flags().StringVar(&certsDir, "certs", "", "`DIR` with the certificate for --listen")
	cmd.MarkFlagsRequiredTogether("listen", "certs")
	return cmd
}
