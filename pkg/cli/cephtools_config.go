//go:build linux

package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/cephconf"
)

// attacherOptions are the options in the configuration of the programs that attach volumes in user space, apart from names and paths.
const attacherOptions = `[client]
rados osd op timeout =
rados mon op timeout =
rbd cache =
client quota =
objecter timeout =
objecter tick interval =
client try dentry invalidate =
client die on failed dentry invalidate =
client die on failed remount =
mon client ping interval =
mon client ping timeout =
client mount timeout =
`

// warnOfOverride warns if the arguments of `ceph` set an option that Holdfast overrides. Ceph accepts such a command without a word.
func warnOfOverride(w io.Writer, args []string, conf string) {
	words := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "--force" })
	i := slices.Index(words, "config")
	if i < 0 || len(words) < i+5 || words[i+1] != "set" || slices.Contains(words[:i], "tell") || slices.Contains(words[:i], "daemon") {
		return
	}
	who, name := words[i+2], words[i+3]
	gateway := "[client.rgw]\n" + strings.ReplaceAll(strings.Join(daemon.GatewayOptions(), "\n"), "--", "")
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
