package calccmd

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

func placementExplain() *cobra.Command {
	var files clusterFiles
	cmd := &cobra.Command{
		Use:   "explain pg|osd|host|pool ID [--osdmap DUMP --crush FILE]",
		Short: "Explain why data is where it is, and what limits the balance",
		Args:  cobra.ExactArgs(2),
		Example: "  holdfast placement explain pg 1.1f --osdmap osd.json --crush crush.bin\n" +
			"  holdfast placement explain osd 3 --osdmap osd.json --crush crush.bin --pgs pg.json\n" +
			"  holdfast placement explain host n4 --osdmap osd.json --crush crush.bin",
		ValidArgs: []string{"pg", "osd", "host", "pool"},
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := files.read(cmd)
			if err != nil {
				return err
			}
			e, err := explain(c, args[0], args[1])
			if err != nil {
				return err
			}
			return console.Emit(cmd, e, nil, func(out io.Writer) { PrintExplanation(out, e) })
		},
	}
	files.add(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

func explain(c placement.Cluster, what, id string) (*placement.Explanation, error) {
	switch what {
	case "pg":
		pg, err := osdmap.ParsePG(id)
		if err != nil {
			return nil, err
		}
		return placement.ExplainPG(c, pg)
	case "osd":
		n, err := console.OSDNumber(id)
		if err != nil {
			return nil, err
		}
		return placement.ExplainOSD(c, crush.ItemID(n))
	case "host":
		return placement.ExplainHost(c, id)
	case "pool":
		for _, p := range c.OSDs.Pools {
			if p.Name == id || strconv.FormatInt(p.ID, 10) == id {
				return placement.ExplainPool(c, p.ID)
			}
		}
		return nil, fmt.Errorf("the map has no pool %s", id)
	default:
		return nil, fmt.Errorf("cannot explain %q: the first argument must be pg, osd, host or pool", what)
	}
}

// PrintExplanation prints an explanation as text. Rejected OSDs are grouped by reason.
func PrintExplanation(out io.Writer, e *placement.Explanation) {
	fmt.Fprintln(out, e.Subject)
	for _, f := range e.Facts {
		fmt.Fprintf(out, "  %-16s %s\n", f.Name, f.Value)
	}
	for _, d := range e.Decisions {
		fmt.Fprintf(out, "  %-16s %s: %s\n", d.Decider, d.Decision, d.Reason)
	}
	printCandidates(out, e.Candidates)
	fmt.Fprintf(out, "  %-16s %s, optimum %s, gap %s\n", "usable", percent(e.Usable), percent(e.Bound), percent(e.Gap))
	fmt.Fprintf(out, "  %-16s %s\n", "limited by", e.LimitedBy)
	fmt.Fprintf(out, "  %-16s %s\n", "improve by", e.Lift)
}

func printCandidates(out io.Writer, all []placement.Candidate) {
	var reasons []string
	osds := map[string][]string{}
	for _, c := range all {
		reason := "yes: the rule allows it"
		if !c.Allowed {
			reason = c.Decider + ", no: " + c.Reason
		}
		if osds[reason] == nil {
			reasons = append(reasons, reason)
		}
		osds[reason] = append(osds[reason], strconv.Itoa(int(c.OSD)))
	}
	for _, reason := range reasons {
		list := osds[reason]
		text := strings.Join(list[:min(len(list), 12)], " ")
		if len(list) > 12 {
			text += fmt.Sprintf(" and %d more", len(list)-12)
		}
		fmt.Fprintf(out, "  %-16s %s (osd %s)\n", "could be on", reason, text)
	}
}
