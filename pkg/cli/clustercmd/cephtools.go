package clustercmd

import (
	"fmt"
	"os"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// CephToolCommands returns the commands that run Ceph's own programs as the cluster's administrator.
func CephToolCommands() (list []*cobra.Command) {
	for _, tool := range [][2]string{{"ceph", "-s"}, {"rbd", "ls --long"}, {"rados", "df"}} {
		name, example := tool[0], tool[1]
		cmd := &cobra.Command{
			Use: name + " -- ARGUMENT...", Short: "Run Ceph's program " + name + " as the cluster's administrator",
			Long: "The arguments after `--`, the standard input and output, and the exit status pass through unchanged. Holdfast does not check " +
				"what the command does, but warns if `ceph config set` changes an option that Holdfast overrides, and fails with the " +
				"remedy if the new value keeps clients from connecting.\n\n" +
				"On Kubernetes the program runs in a monitor's pod, and you need permission to `exec` there. File names then refer to files in that " +
				"pod: use `-` for the standard input or output.",
			Example: fmt.Sprintf("  %[1]s %[2]s -- %[3]s\n  %[4]s %[1]s %[2]s -- %[3]s", "holdfast", name, example, "kubectl"),
			Args:    cobra.MinimumNArgs(1), RunE: runCephToolHere,
		}
		cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error {
			return fault.New(fault.Invalid, "%w: put `--` before the arguments for %s", err, name)
		})
		list = append(list, console.WithKubernetes(cmd, runCephToolInPod))
	}
	return list
}

// AdminPaths returns the files of this machine's cluster, if it runs and the user may administer it.
func AdminPaths(cmd *cobra.Command) (paths config.Paths, _ error) {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return paths, err
	}
	status, err := supervisorapi.Offline(dir)
	if err != nil {
		return paths, err
	}
	paths = config.Paths{Dir: dir}
	keyring, err := os.Open(paths.Keyring(config.Admin))
	if err != nil {
		return paths, fmt.Errorf("read the administrator's key: %w", err)
	}
	_ = keyring.Close()                      // the file was opened only to check access
	if status.State == statusapi.StateDown { // without this check, the program would wait for five minutes
		return paths, fault.New(fault.Unavailable, "the cluster in %s is not running on this machine: start it with `%s up`", dir,
			console.Self(cmd))
	}
	return paths, nil
}

func runCephToolHere(cmd *cobra.Command, args []string) error {
	paths, err := AdminPaths(cmd)
	if err != nil {
		return err
	}
	if conf, err := os.ReadFile(paths.Conf()); err == nil && cmd.Name() == "ceph" { // otherwise the program reports the error
		warnOfOverride(cmd.ErrOrStderr(), args, string(conf))
	}
	args = forceSkippedModule(args, admin.ModulesDir, func() ([]commands.Module, error) { return loadedModules(cmd.Context(), paths) })
	if err := passThrough(cmd, command.Cmd{Name: cmd.Name(), Args: args, Env: paths.AdminEnvironment()}); err != nil || cmd.Name() != "ceph" {
		return err
	}
	if err := checkStillConnects(cmd, paths, args); err != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", err) // the exit status stays that of the program
	}
	return nil
}

func runCephToolInPod(cmd *cobra.Command, client kubectl.Client, args []string) error {
	pod, ready, err := client.MonitorPod(cmd.Context(), kubectl.MonContainer)
	if err != nil {
		return err
	}
	if !ready {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: no monitor pod is ready, so Ceph may not respond: see `%s`\n", console.PluginCommand(client,
			"status"))
	}
	if cmd.Name() == "ceph" {
		warnOfOverride(cmd.ErrOrStderr(), args, config.Config{Gateway: config.Ref{Kind: config.RGW, ID: "a"}}.PodConf())
	}
	flags := []string{"--stdin"}
	if console.AllTerminals(cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()) {
		flags = append(flags, "--tty") // so that Ctrl-C reaches the program
	}
	return passThrough(cmd, client.Exec(pod, kubectl.MonContainer, kubectl.CephTool(append([]string{cmd.Name()}, args...)...), flags...))
}

// passThrough runs a program on the command's streams, and returns its exit status as an ExitCode.
func passThrough(cmd *cobra.Command, program command.Cmd) error {
	program.Stdin, program.Stdout, program.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	_, err := command.System{}.Run(cmd.Context(), program)
	if code := command.ExitCode(err); code > 0 {
		return &console.ExitCode{Code: code, Err: fmt.Errorf("%s exited with status %d", cmd.Name(), code)}
	}
	return err
}

// cephToolCall matches a ceph, rbd or rados command in a hint.
var cephToolCall = regexp.MustCompile("`(ceph|rbd|rados) ")

// cephToolIn returns the first Ceph program that the hints suggest running, or "".
func cephToolIn(hints ...string) string {
	for _, hint := range hints {
		if match := cephToolCall.FindStringSubmatch(hint); match != nil {
			return match[1]
		}
	}
	return ""
}

// cephToolHint explains where to run one of Ceph's programs.
func cephToolHint(tool string) string {
	return fmt.Sprintf("Run `%[1]s ...` as `holdfast %[1]s -- ...` on one machine, and as `kubectl holdfast %[1]s -- ...` on Kubernetes.",
		shell.Quote(tool))
}

// WithCephHint extends an error that suggests a ceph, rbd or rados command with a hint on where to run that command.
func WithCephHint(err error) error {
	if tool := cephToolIn(err.Error()); tool != "" {
		return fmt.Errorf("%w\n%s", err, cephToolHint(tool))
	}
	return err
}
