package clustercmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config/cephconf"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

const connectCheckTimeout = 30 * time.Second

// attacherOptions are the options in the configuration of the programs that attach volumes in user space, apart from names and paths.
const attacherOptions = `[client]
rados osd op timeout =
rados mon op timeout =
rbd cache =
client quota =
client oc =
fuse disable pagecache =
objecter timeout =
objecter tick interval =
client try dentry invalidate =
client die on failed dentry invalidate =
client die on failed remount =
mon client ping interval =
mon client ping timeout =
client mount timeout =
`

// parseConfigSet returns the target and the option if the arguments of `ceph` store a setting in the monitors.
func parseConfigSet(args []string) (who, name string, ok bool) {
	words := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "--force" })
	i := slices.Index(words, "config")
	if i < 0 || len(words) < i+5 || words[i+1] != "set" || slices.Contains(words[:i], "tell") || slices.Contains(words[:i], "daemon") {
		return "", "", false
	}
	return words[i+2], words[i+3], true
}

// warnOfOverride warns if the arguments of `ceph` set an option that Holdfast overrides. Ceph accepts such a command without a word.
func warnOfOverride(w io.Writer, args []string, conf string) {
	who, name, ok := parseConfigSet(args)
	if !ok {
		return
	}
	gateway := "[client.rgw]\n" + strings.ReplaceAll(strings.Join(config.GatewayOptions(), "\n"), "--", "")
	var scopes []string
	for _, source := range []struct{ text, scope string }{{conf, ""}, {gateway, "the S3 gateway"}, {attacherOptions, "volumes"}} {
		for _, o := range cephconf.Parse(source.text) {
			if !o.Overrides(who, name) {
				continue
			}
			if source.scope == "" {
				scopes = append(scopes, fmt.Sprintf("[%s] in ceph.conf", o.Section))
			} else {
				scopes = append(scopes, source.scope)
			}
		}
	}
	if len(scopes) > 0 {
		fmt.Fprintf(w, "warning: Holdfast needs its own value of %s, and overrides yours for %s\n", name, strings.Join(scopes, " and for "))
	}
}

// checkStillConnects returns an error if a stored setting keeps the administrator from connecting. A plain `ceph config rm` then fails too,
// so the error has the command that works: an option among the arguments comes before the stored one.
func checkStillConnects(cmd *cobra.Command, paths config.Paths, args []string) error {
	who, name, ok := parseConfigSet(args)
	name = cephconf.Normalize(name)
	if !ok || !(cephconf.Option{Section: "client.admin", Name: name}).Overrides(who, name) {
		return nil
	}
	run := func(program string, args ...string) (command.Result, error) {
		ctx, cancel := context.WithTimeout(cmd.Context(), connectCheckTimeout)
		defer cancel()
		return command.System{}.Run(ctx, command.Cmd{Name: program, Args: args, Env: paths.AdminEnvironment()})
	}
	_, failure := run("ceph", "fsid")
	if failure == nil {
		return nil
	}
	if usual, err := run("ceph-conf", "--show-config-value", name); err == nil { // it does not query the monitors
		override := "--" + name + "=" + strings.TrimSpace(string(usual.Stdout))
		if _, err := run("ceph", override, "fsid"); err == nil {
			return fault.New(fault.Invalid, "the value is stored, but no program can connect with it, and the cluster may not start again. "+
				"Remove it with `%s ceph -- %s`", console.Self(cmd), shell.Join(override, "config", "rm", who, name))
		}
	}
	return fmt.Errorf(`the value is stored, but the next connection failed: see "Undo a change" in docs/guides/settings.md: %w`, failure)
}
