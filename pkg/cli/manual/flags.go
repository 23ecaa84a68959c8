package manual

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// flag is a flag as the help shows it.
type flag struct {
	short string // the short form, such as -o, or ""
	name  string // the long form, such as --output VALUE
	text  string // the description and the default value
}

// values maps pflag's type names to the placeholders shown for flag values. A usage text can specify a different placeholder in
// `backquotes`.
var values = map[string]string{
	"string": "VALUE", "strings": "VALUE,...", "stringArray": "VALUE", "stringToString": "NAME=VALUE", "duration": "TIME",
	"int": "N", "int32": "N", "int64": "N", "uint": "N", "uint32": "N", "uint64": "N", "ints": "N,...", "float": "N", "float64": "N",
}

// zeros lists the default values that the help omits.
var zeros = []string{"", "0", "0s", "false", "[]", "<nil>"}

// flagsOf returns the flags of a set that are not hidden, sorted by name.
func flagsOf(set *pflag.FlagSet) []flag {
	var list []flag
	set.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Deprecated != "" {
			return
		}
		value, text := pflag.UnquoteUsage(f)
		if name, ok := values[value]; ok {
			value = name
		}
		if !slices.Contains(zeros, f.DefValue) && !strings.Contains(text, "(default") {
			text += fmt.Sprintf(" (default %s)", strings.Trim(f.DefValue, "[]"))
		}
		each := flag{name: strings.TrimSpace("--" + f.Name + " " + value), text: text}
		if f.Shorthand != "" {
			each.short = "-" + f.Shorthand
		}
		list = append(list, each)
	})
	return list
}

// ownFlags returns the flags that a command's page lists. Inherited flags are listed on the pages of its parent commands.
func ownFlags(cmd *cobra.Command) []flag { return flagsOf(cmd.LocalFlags()) }

// The reference describes a flag only once if this many commands share it: of the whole program, or below one of its commands.
const minCommon, minShared = 6, 2

// programFlags returns the common flags of the whole program. Those that only one of its commands has, with its subcommands, stay there.
func programFlags(root *cobra.Command) []flag {
	groups := map[flag]int{}
	for _, group := range root.Commands() {
		for _, f := range append(commonFlags(group, 1, nil), ownFlags(group)...) {
			groups[f]++
		}
	}
	return slices.DeleteFunc(commonFlags(root, minCommon, nil), func(f flag) bool { return groups[f] == 1 })
}

// commonFlags returns the flags that several commands below root have with the same description, sorted by name. If one name has several
// descriptions, only the most frequent one is returned.
func commonFlags(root *cobra.Command, least int, except []flag) []flag {
	uses := map[flag]int{}
	var count func(*cobra.Command)
	count = func(parent *cobra.Command) {
		for _, cmd := range parent.Commands() {
			if !isListed(cmd) {
				continue
			}
			for _, f := range ownFlags(cmd) {
				uses[f]++
			}
			count(cmd)
		}
	}
	count(root)
	maps.DeleteFunc(uses, func(f flag, n int) bool { return n < least || slices.Contains(except, f) })
	common := slices.SortedFunc(maps.Keys(uses), func(a, b flag) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(uses[b], uses[a]), cmp.Compare(a.text, b.text), cmp.Compare(a.short, b.short))
	})
	return slices.CompactFunc(common, func(a, b flag) bool { return a.name == b.name })
}

// usage returns a command's usage line.
func usage(cmd *cobra.Command) string {
	if cmd.HasAvailableSubCommands() {
		return cmd.CommandPath() + " COMMAND"
	}
	return cmd.UseLine()
}

// isListed reports whether the help lists a command.
func isListed(cmd *cobra.Command) bool { return cmd.IsAvailableCommand() || cmd.Name() == "help" }

// section is a group of commands with its title.
type section struct {
	title    string
	commands []*cobra.Command
}

// sections returns the direct subcommands of cmd, arranged by group.
func sections(cmd *cobra.Command) []section {
	var list []section
	for _, g := range append(slices.Clone(cmd.Groups()), &cobra.Group{Title: "Commands"}) {
		s := section{title: g.Title}
		for _, c := range cmd.Commands() {
			if isListed(c) && c.GroupID == g.ID {
				s.commands = append(s.commands, c)
			}
		}
		if len(s.commands) > 0 {
			list = append(list, s)
		}
	}
	return list
}
