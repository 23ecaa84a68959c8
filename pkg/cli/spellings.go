package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The words of each group name the same command. The help shows only the command's own name.
const (
	verbSpellings = "delete,remove,rm expand,grow umount,unmount list,ls"
	nounSpellings = "account,accounts address,addresses agent,agents backup,backups bucket,buckets certificate,certificates client,clients " +
		"completion,completions coordinator,coordinators disk,disks file,files group,groups image,images key,keys layout,layouts " +
		"manifest,manifests mirror,mirrors network,networks node,nodes orphan,orphans osd,osds password,passwords placement,placements " +
		"plan,plans policy,policies pool,pools share,shares snapshot,snapshots takeover,takeovers target,targets token,tokens user,users " +
		"version,versions volume,volumes"
)

// otherSpellings returns the other words of the group that contains the word.
func otherSpellings(groups, word string) []string {
	for group := range strings.FieldsSeq(groups) {
		if strings.Contains(","+group+",", ","+word+",") {
			return slices.DeleteFunc(strings.Split(group, ","), func(other string) bool { return other == word })
		}
	}
	return nil
}

// addSpellings lets a tree of commands accept all spellings of their names, and of the verbs in their flags. The nouns of flags have one
// spelling, because --osds 3 and --osd 3 would mean different things.
func addSpellings(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		addSpellings(sub)
	}
	cmd.Aliases = append(cmd.Aliases, otherSpellings(verbSpellings+" "+nounSpellings, cmd.Name())...)
	flags := map[string]string{}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		verb, _, _ := strings.Cut(f.Name, "-")
		for _, other := range otherSpellings(verbSpellings, verb) {
			flags[other+strings.TrimPrefix(f.Name, verb)] = f.Name
		}
	})
	if len(flags) > 0 {
		cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
			return pflag.NormalizedName(cmp.Or(flags[name], name))
		})
	}
}
