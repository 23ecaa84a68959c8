//go:build linux

package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/holdfast-storage/holdfast/pkg/machine/settingscopy"
)

// storesNoSetting lists the commands that leave nothing in the cluster which a user would have to configure again. An entry includes the
// subcommands. Commands named list, show or status are left out.
var storesNoSetting = []string{
	"backup delete", "backup files", "backup find", "backup run", "backup target password", "backup test", "bench", "client import",
	"client external",
	"completion", "convert", "coordinator backup", "coordinator init", "coordinator transfer", "crush", "disks", "down", "explain", "help",
	"image check", "image convert", "image export", "image grow", "image info", "image map", "keys export", "layout", "notify test",
	"osd activate", "osd restore-file", "placement", "plan watch", "pool explain", "pool simulate", "preflight", "rescue", "support",
	"upgrade", "version", "volume adopt", "volume manifest", "volume orphans", "volume reclaim", "volume snapshot restore",
	"volume why-pending", "watchdog", "takeover", "mirror run", "keys clean",
}

func TestRescueKeepsEachSettingOrListsItAsLost(t *testing.T) {
	var names []string
	for _, c := range allCommands(t) {
		name := strings.TrimPrefix(c.CommandPath(), "holdfast ")
		switch {
		case name == "up" || name == "join":
			c.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
				if !f.Hidden && f.Name != "help" {
					names = append(names, name+" --"+f.Name)
				}
			})
		case !c.HasSubCommands() && !c.Hidden && !slices.Contains([]string{"list", "show", "status"}, c.Name()):
			names = append(names, name)
		}
	}
	known := slices.Clone(storesNoSetting)
	for _, s := range settingscopy.All() {
		known = append(known, s.Commands...)
	}
	covers := func(entry, name string) bool { return strings.HasPrefix(name+" ", entry+" ") }
	for _, name := range names {
		if !slices.ContainsFunc(known, func(entry string) bool { return covers(entry, name) }) {
			t.Errorf("what does a rescue do with the settings of `holdfast %s`? Add it to settings.All, or to storesNoSetting", name)
		}
	}
	for _, entry := range known {
		if !slices.ContainsFunc(names, func(name string) bool { return covers(entry, name) }) && entry != "help" && entry != "completion" {
			t.Errorf("`holdfast %s` does not exist", entry)
		}
	}
}
