package main

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/deploy"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// operatorProgram is the name of the operator's executable. The container image has it in the same directory as this program.
const operatorProgram = "holdfast-operator"

func operatorCommand() *cobra.Command {
	var namespace, pod, image, kubelet, devices string
	cmd := &cobra.Command{
		Use:   "operator",
		Short: "Create and manage Ceph clusters on Kubernetes from CephCluster objects",
		Long: "If several operator replicas run, only one is active. If all of them stop, the Ceph clusters continue to run, " +
			"but changes are not applied. " +
			"This command only works in the container image.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			own, err := os.Executable()
			if err != nil {
				return err
			}
			program := filepath.Join(filepath.Dir(own), operatorProgram)
			if _, err := os.Stat(program); err != nil {
				return fault.New(fault.Unsupported, "the operator must run on Kubernetes, from Holdfast's container image: %w", err)
			}
			format, _ := cmd.Flags().GetString("log-format")
			level, _ := cmd.Flags().GetString("log-level")
			return command.Become(command.Cmd{Name: program, Args: []string{
				"--namespace=" + namespace, "--pod=" + pod, "--image=" + image, "--kubelet-dir=" + kubelet, "--devices=" + devices,
				"--log-format=" + format, "--log-level=" + level,
			}})
		},
	}
	f := cmd.Flags()
	f.StringVar(&namespace, "namespace", "holdfast-system", "namespace of the clusters")
	f.StringVar(&pod, "pod", "", "name of the operator's own pod, whose image is used for all daemons")
	f.StringVar(&image, "image", "", "container image for all daemons (default: the image of --pod)")
	f.StringVar(&kubelet, "kubelet-dir", "", "kubelet's directory on the nodes (default: that of microk8s or k0s, or else "+deploy.Kubelet+")")
	f.StringVar(&devices, "devices", "", "for tests: loop devices to treat as node disks, such as NODE=/dev/loop7,...")
	_ = f.MarkHidden("devices")
	return cmd
}
