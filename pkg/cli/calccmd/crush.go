package calccmd

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// CrushCommand returns `holdfast crush`.
func CrushCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "crush", Short: "Calculate where CRUSH places data",
		Long: "CRUSH calculates which OSDs store a placement group. These commands give the same results as Ceph, " +
			"without a cluster and without " +
			"Ceph's tools.",
	}
	cmd.AddCommand(crushMap())
	return cmd
}

// crushMapOptions are the flags of `holdfast crush map`, with crushtool's names.
type crushMapOptions struct {
	file       string
	rule       int
	numRep     int
	minX, maxX int32
	weights    []string
}

func crushMap() *cobra.Command {
	var o crushMapOptions
	cmd := &cobra.Command{
		Use: "map --crush FILE --rule N --num-rep R --min-x A --max-x B", Short: "Map inputs to OSDs using a CRUSH rule, as crushtool does",
		Example: "  holdfast crush map --crush crush.bin --rule 0 --num-rep 3 --min-x 0 --max-x 9",
		Long: "The command maps every input from --min-x to --max-x. It prints the same lines as `crushtool -i FILE --test --show-mappings`. " +
			"The number 2147483647 marks a position without an OSD, which can occur with rules for erasure coding.\n\n" +
			"FILE is a CRUSH map: binary (`ceph osd getcrushmap`), text (`crushtool -d`) or JSON (`ceph osd crush dump`, `crushtool --dump`).",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd.OutOrStdout(), cmd.ErrOrStderr()) },
	}
	f := cmd.Flags()
	f.StringVar(&o.file, "crush", "", "file with the CRUSH map")
	f.IntVar(&o.rule, "rule", 0, "ID of the rule")
	f.IntVar(&o.numRep, "num-rep", 0, "number of OSDs to map each input to (the pool's replica count)")
	f.Int32Var(&o.minX, "min-x", 0, "first input")
	f.Int32Var(&o.maxX, "max-x", 1023, "last input")
	f.StringArrayVar(&o.weights, "weight", nil,
		"override an OSD's reweight value: `OSD=W`, where W is from 0 (out) to 1 (fully in); can be repeated")
	for _, name := range []string{"crush", "rule", "num-rep"} {
		_ = cmd.MarkFlagRequired(name)
	}
	return cmd
}

func (o crushMapOptions) run(out, stderr io.Writer) error {
	mapper, err := o.mapper(stderr)
	if err != nil {
		return err
	}
	if o.minX > o.maxX {
		return fmt.Errorf("--min-x %d is above --max-x %d", o.minX, o.maxX)
	}
	if mapper.AllOut() {
		return nil // crushtool prints no mappings in this case
	}
	w := bufio.NewWriter(out)
	line, osds := []byte{}, []crush.ItemID{}
	for x := int64(o.minX); x <= int64(o.maxX); x++ {
		if osds, err = mapper.Do(osds[:0], o.rule, int32(x), o.numRep); err != nil {
			return err
		}
		line = fmt.Appendf(line[:0], "CRUSH rule %d x %d [", o.rule, x)
		for i, osd := range osds {
			if i > 0 {
				line = append(line, ',')
			}
			line = strconv.AppendInt(line, int64(osd), 10)
		}
		if _, err := w.Write(append(line, "]\n"...)); err != nil {
			return err
		}
	}
	return w.Flush()
}

// mapper reads the map and sets the weights.
func (o crushMapOptions) mapper(stderr io.Writer) (*crush.Mapper, error) {
	m, err := readCrushMap(o.file)
	if err != nil {
		return nil, err
	}
	mapper, err := crush.NewMapper(m, 0)
	if err != nil {
		return nil, fmt.Errorf("--crush %s: %w", o.file, err)
	}
	for _, text := range o.weights {
		osd, weight, err := parseReweight(text)
		if err != nil {
			return nil, err
		}
		if m.Holder(osd) == nil {
			fmt.Fprintf(stderr, "warning: --weight %s has no effect, because no bucket of the map contains osd.%d\n", text, osd)
		}
		mapper.SetWeight(osd, weight)
	}
	return mapper, nil
}

func parseReweight(text string) (crush.ItemID, crush.Weight, error) {
	name, value, _ := strings.Cut(text, "=")
	osd, err := console.OSDNumber(name)
	if err != nil {
		return 0, 0, fmt.Errorf("invalid --weight %s: expected OSD=W, such as 3=0.5", text)
	}
	weight, err := crush.ParseWeight(value)
	if err != nil || weight > crush.One {
		return 0, 0, fmt.Errorf("--weight %s: the weight must be a number from 0 to 1", text)
	}
	return crush.ItemID(osd), weight, nil
}
