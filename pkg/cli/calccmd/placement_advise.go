package calccmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// adviseFlags are the flags of `holdfast placement advise`.
type adviseFlags struct {
	bytes, pgBytes, memory string
	profile                string
	osds, hosts, racks     int
	name                   string
	policy                 placement.Policy
}

func placementAdvise() *cobra.Command {
	var f adviseFlags
	cmd := &cobra.Command{
		Use: "advise --bytes SIZE --osds M", Short: "Recommend the size, failure domain, PGs and erasure coding of a pool", Args: cobra.NoArgs,
		Example: "  holdfast placement advise --bytes 30TB --objects 200000000 --osds 24 --hosts 6 --failures 2\n" +
			"  holdfast placement advise --bytes 30TB --osds 24 --hosts 6 --profile search\n" +
			"  holdfast placement advise --bytes 30TB --osds 24 --hosts 6 --name vms -o commands",
		RunE: func(cmd *cobra.Command, _ []string) error {
			a, err := f.advise()
			if err != nil {
				return err
			}
			if format, _ := cmd.Flags().GetString("output"); format == "commands" {
				for _, line := range a.Commands(f.name) {
					fmt.Fprintln(cmd.OutOrStdout(), line)
				}
				return nil
			}
			return console.Emit(cmd, a, nil, func(out io.Writer) { printAdvice(out, a) })
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.bytes, "bytes", "", "data to store, before replication, such as 30TB")
	flags.Int64Var(&f.policy.Objects, "objects", 0, "number of objects or documents (0: unknown)")
	flags.IntVar(&f.osds, "osds", 0, "number of OSDs")
	flags.IntVar(&f.hosts, "hosts", 0, "number of hosts (0: unknown; each OSD then counts as a host)")
	flags.IntVar(&f.racks, "racks", 0, "number of racks (0: none)")
	flags.IntVar(&f.policy.Failures, "failures", 1, "how many simultaneous failures the pool must survive")
	flags.StringVar(&f.profile, "profile", string(placement.RBD), "purpose of the pool: rbd, cephfs, search or backup")
	flags.StringVar(&f.policy.Domain, "failure-domain", "host",
		"failure domain: rack, host or osd; if the cluster has too few racks or hosts, the next smaller domain is used")
	flags.StringVar(&f.policy.Class, "class", "", "device class")
	flags.StringVar(&f.pgBytes, "pg-bytes", "50GB", "maximum amount of data that one PG may store on one OSD")
	flags.IntVar(&f.policy.PGsPerOSD, "pgs-per-osd", 100, "maximum number of PGs on one OSD")
	flags.StringVar(&f.memory, "osd-memory", "4GiB", "memory of an OSD (osd_memory_target)")
	_ = cmd.RegisterFlagCompletionFunc("profile",
		cobra.FixedCompletions([]string{"rbd", "cephfs", "search", "backup"}, cobra.ShellCompDirectiveNoFileComp))
	for _, name := range []string{"bytes", "osds"} {
		_ = cmd.MarkFlagRequired(name)
	}
	flags.StringVar(&f.name, "name", "POOL", "`NAME` of the pool in the output of -o commands")
	addPlanOutput(cmd)
	return cmd
}

func (f *adviseFlags) advise() (*placement.Advice, error) {
	f.policy.Profile = placement.Profile(f.profile)
	if err := CheckFailureDomain(f.policy.Domain); err != nil {
		return nil, fmt.Errorf("--failure-domain: %w", err)
	}
	for _, size := range []struct {
		flag, text string
		to         *storage.Bytes
	}{{"bytes", f.bytes, &f.policy.Bytes}, {"pg-bytes", f.pgBytes, &f.policy.PGBytes}, {"osd-memory", f.memory, &f.policy.OSDMemory}} {
		n, err := console.ParseBytes(size.text)
		if err != nil {
			return nil, fmt.Errorf("--%s: %w", size.flag, err)
		}
		*size.to = n
	}
	if f.hosts == 0 {
		f.hosts = f.osds
	}
	if f.osds > 0 && (f.hosts > f.osds || f.racks > f.hosts) {
		return nil, fault.New(fault.Invalid, "there are more hosts than OSDs, or more racks than hosts: --osds and --hosts are the totals "+
			"of the cluster, and only hosts and racks with OSDs count")
	}
	levels := []placement.Level{{Type: "host", Count: f.hosts}, {Type: "osd", Count: f.osds}}
	if f.racks > 0 {
		levels = append([]placement.Level{{Type: "rack", Count: f.racks}}, levels...)
	}
	return placement.Advise(f.policy, placement.Inventory{Levels: levels})
}

// printAdvice prints the advice as text.
func printAdvice(out io.Writer, a *placement.Advice) {
	if a.Type == "erasure" {
		fmt.Fprintf(out, "pool      erasure %d+%d, min_size %d, failure domain %s, pg_num %d\n", a.K, a.M, a.MinSize, a.Domain, a.PGs)
	} else {
		fmt.Fprintf(out, "pool      replicated, size %d, min_size %d, failure domain %s, pg_num %d\n", a.Size, a.MinSize, a.Domain, a.PGs)
	}
	var survives []string
	for _, s := range a.Survives {
		survives = append(survives, plural.Count(s.Failures, s.Domain))
	}
	fmt.Fprintf(out, "survives  the loss of %s\n", strings.Join(survives, ", or of "))
	fmt.Fprintf(out, "stores    %s in %s raw; %s per PG, %.1f PGs per OSD\n",
		a.Policy.Bytes.Decimal(), a.Raw.Decimal(), a.PGHolds.Decimal(), a.PGsOnOSD)
	fmt.Fprintf(out, "rule      %s\n", strings.Join(a.Rule, "; "))
	fmt.Fprintf(out, "limit     %s\n", a.Binding)
	for _, r := range a.Reasons {
		fmt.Fprintf(out, "- %s\n", r)
	}
	if a.Index == nil {
		return
	}
	fmt.Fprintf(out, "index     %s of %s each, with %s per shard\n",
		plural.Count(a.Index.Shards, "primary shard"), a.Index.Shard.Decimal(), plural.Count(a.Index.Replicas, "replica"))
	for _, r := range a.Index.Reasons {
		fmt.Fprintf(out, "- %s\n", r)
	}
}

// crushTypes are the bucket types of Ceph's default CRUSH map.
var crushTypes = []string{"osd", "host", "chassis", "rack", "row", "pdu", "pod", "room", "datacenter", "zone", "region", "root"}

// CheckFailureDomain refuses a name that is neither one of Ceph's bucket types nor one of the cluster's own. "" means the default.
func CheckFailureDomain(name string, own ...string) error {
	if known := slices.Concat(crushTypes, own); name != "" && !slices.Contains(known, name) {
		return fault.New(fault.Invalid, "%q is not a failure domain: expected one of %s", name, strings.Join(known, ", "))
	}
	return nil
}
