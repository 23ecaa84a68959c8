//go:build linux

package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/clustercmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
)

const versionTimeout = 15 * time.Second

// withCephVersions adds Ceph's versions to the output of the command.
func withCephVersions(cmd *cobra.Command) *cobra.Command {
	console.AddNamespaceFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		ctx, cancel := context.WithTimeout(cmd.Context(), versionTimeout)
		defer cancel()
		cmd.SetContext(ctx)
		var v versions
		if _, kubernetes := console.NamespaceOf(cmd); !kubernetes {
			if installed, err := installedCeph(ctx); err != nil {
				v.InstalledError = err.Error()
			} else {
				v.Installed = installed.String()
			}
		}
		if v.Running, err = runningCeph(cmd); err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			v.RunningError = "the cluster has not responded for " + versionTimeout.String()
		} else if err != nil {
			v.RunningError = console.WithSudo(err).Error()
		}
		return v.print(cmd)
	}
	return cmd
}

// installedCeph runs rados, because a client has no monitor program.
func installedCeph(ctx context.Context) (config.Version, error) {
	result, err := command.System{}.Run(ctx, command.Cmd{Name: "rados", Args: []string{"--version"}})
	if err != nil {
		return config.Version{}, err
	}
	return config.ParseVersion(string(result.Stdout))
}

func runningCeph(cmd *cobra.Command) (list []string, _ error) {
	query, err := versionsQuery(cmd)
	if err != nil {
		return nil, err
	}
	result, err := command.System{}.Run(cmd.Context(), query)
	if err != nil {
		return nil, err
	}
	var byKind map[string]map[string]int // see commands.Versions
	if err := json.Unmarshal(result.Stdout, &byKind); err != nil || len(byKind["overall"]) == 0 {
		return nil, fmt.Errorf("the monitors' response has no versions: %.80q", result.Stdout)
	}
	for text := range byKind["overall"] {
		if version, err := config.ParseVersion(text); err == nil { // Ceph reports "unknown" for a daemon without metadata
			text = version.String()
		}
		list = append(list, text)
	}
	slices.Sort(list)
	return slices.Compact(list), nil
}

func versionsQuery(cmd *cobra.Command) (command.Cmd, error) {
	argv := []string{"ceph", "versions", "--format", "json"}
	namespace, kubernetes := console.NamespaceOf(cmd)
	if !kubernetes {
		dir, _ := connect.DataDir(cmd) // adminPaths reports a bad directory
		switch id, err := config.ReadIdentity(dir); {
		case errors.Is(err, fault.NotFound):
			return command.Cmd{}, fmt.Errorf("there is no cluster in %s", dir)
		case id.Client != "":
			return command.Cmd{}, errors.New("this machine is only a client of the cluster")
		}
		paths, err := clustercmd.AdminPaths(cmd)
		return command.Cmd{Name: argv[0], Args: argv[1:], Env: paths.AdminEnvironment()}, err
	}
	client, err := console.KubectlIn(cmd, namespace)
	if err != nil {
		return command.Cmd{}, err
	}
	pod, _, err := client.MonitorPod(cmd.Context(), kubectl.MonContainer)
	return client.Exec(pod, kubectl.MonContainer, kubectl.CephTool(argv...)), err
}
