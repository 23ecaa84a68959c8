// Package diskcmd has `holdfast disks`, `osd` and `agent`.
package diskcmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/plancmd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/nas"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
)

// DisksCommand returns `holdfast disks`.
func DisksCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "disks", Short: "Show this machine's disks, mount those of another NAS, and wipe unused disks"}
	cmd.AddCommand(plancmd.WithNodeFlag(disksList()), disksMount(), disksUnmount(), plancmd.WithNodeFlag(disksWipe()))
	return cmd
}

// disksOptions are the flags of `holdfast disks list`.
type disksOptions struct {
	root, minSize, match string
	all, health          bool
}

// diskReport describes one disk in the output, including the fields that the command computes.
type diskReport struct {
	storage.Disk
	Free   bool          `json:"free"`
	Health *smart.Health `json:"health,omitempty"` // only set with --health
	NAS    string        `json:"nas,omitempty"`    // the ID of the NAS that the disk belongs to
}

// DisksReport is the JSON output.
type DisksReport struct {
	Scanned   time.Time    `json:"scanned"`
	Took      float64      `json:"took_seconds"`
	Disks     []diskReport `json:"disks"`
	Selection *selection   `json:"selection,omitempty"`
	NAS       []*nas.Set   `json:"nas,omitempty"`
}

// selection holds the disks that --match selects.
type selection struct {
	DryRun   bool             `json:"dry_run"` // always true: this command uses no disk
	Selected []storage.DiskID `json:"selected"`
	Refused  []storage.DiskID `json:"refused"`
	Error    string           `json:"error,omitempty"` // why too few disks were selected
}

func disksList() *cobra.Command {
	var o disksOptions
	cmd := &cobra.Command{
		Use: "list", Short: "List the disks, and show why a disk is not free for use", Args: cobra.NoArgs,
		Long: "A disk is free when nothing uses it and nothing is on it: no partitions, mounts, swap, LVM or md, no signature at its start or " +
			"end, and no unknown data. A free disk also has a serial number or WWN. If any check of a disk fails, the disk is not free. " +
			"The command only reads.\n\n" +
			"--match selects disks by their properties. Device names are not among the properties, because they change from boot to boot:\n\n" +
			"  size=4TB..10TB        a range; 4TB.. has no upper limit; a single size matches disks with up to 2 % more or less\n" +
			"  model= vendor= serial= wwn= id= by-id= bus=\n" +
			"                        a pattern with * and ?; upper and lower case are the same\n  rotational=true|false\n" +
			"  count=N               exactly N disks, the smallest first\n\nThe command shows the selected disks and does not use them.",
		Example: "  holdfast disks list\n  holdfast disks list -o wide\n" +
			"  holdfast disks list --match 'size=4TB..,rotational=true,model=WDC*,count=2'",
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd) },
	}
	f := cmd.Flags()
	f.StringVar(&o.root, "root", "/", "root directory of the machine; in a container, the directory where the host's root is mounted")
	f.StringVar(&o.minSize, "min-size", disk.DefaultMinSize.String(), "minimum disk size; smaller disks are shown as not free")
	f.StringVar(&o.match, "match", "", "show which disks match this selector, such as size=4TB..")
	f.BoolVar(&o.all, "all", false, "also list loop, md, device-mapper and other devices, which Holdfast never uses")
	f.BoolVar(&o.health, "health", false, "also read the health of the disks (needs smartctl; disks in standby are not woken)")
	console.AddOutputFlag(cmd)
	return cmd
}

func (o disksOptions) run(cmd *cobra.Command) error {
	minSize, err := console.ParseBytes(o.minSize)
	if err != nil {
		return fmt.Errorf("--min-size: %w", err)
	}
	var match *disk.Match
	if cmd.Flags().Changed("match") {
		m, err := disk.ParseMatch(o.match)
		if err != nil {
			return fmt.Errorf("--match: %w", err)
		}
		match = &m
	}
	dir, _ := cmd.Flags().GetString("data-dir")
	if node := plancmd.RemoteNode(cmd); node != "" {
		return o.reportRemote(cmd, node, match)
	}
	begin := time.Now()
	inventory, err := disk.NewScanner(disk.Config{Root: o.root, MinSize: minSize, FSID: connect.FSIDIn(dir)}).Scan(cmd.Context())
	if err != nil {
		return fmt.Errorf("scan the disks: %w", err)
	}
	return o.report(cmd, dir, inventory, match, time.Since(begin))
}

// reportRemote prints the last scan of another machine's agent.
func (o disksOptions) reportRemote(cmd *cobra.Command, node string, match *disk.Match) error {
	if err := plancmd.RefuseLocalFlags(cmd, node, "root", "min-size", "health"); err != nil {
		return err
	}
	agent, err := agentOf(cmd)
	if err != nil {
		return err
	}
	begin := time.Now()
	inventory, err := agent.Inventory(cmd.Context())
	if err != nil {
		return err
	}
	return o.report(cmd, "", disk.Inventory{Scanned: inventory.Scanned, Disks: inventory.Disks}, match, time.Since(begin))
}

// report prints the inventory. If the selection cannot be satisfied, it returns an error afterwards.
func (o disksOptions) report(cmd *cobra.Command, dir string, inventory disk.Inventory, match *disk.Match, took time.Duration) error {
	report := DisksReport{Scanned: inventory.Scanned, Took: took.Seconds(), Disks: []diskReport{}}
	var disks []storage.Disk
	for _, d := range inventory.Disks {
		if o.all || !d.Because(storage.ReasonKind) {
			report.Disks, disks = append(report.Disks, diskReport{Disk: d, Free: d.Free()}), append(disks, d)
		}
	}
	if plancmd.RemoteNode(cmd) == "" { // finding a NAS reads the devices
		report.findNAS(cmd.Context(), plancmd.NASMachine(disk.Config{Root: o.root}), inventory.Unresponsive)
	}
	var tooFew error
	if match != nil {
		report.Selection, tooFew = selectFrom(disks, *match)
	}
	if o.health {
		looks, err := smart.ReadLooks(ledger.Of(dir).HealthFile())
		if err != nil { // only root may read the health file
			fmt.Fprintf(cmd.ErrOrStderr(), "note: cannot read the stored health of the disks: %v\n", err)
		}
		if err := report.queryHealth(cmd.Context(), o.root, looks); err != nil {
			return err
		}
	}
	format, _ := cmd.Flags().GetString("output")
	if err := console.Emit(cmd, report, report.table(format == "wide"), nil); err != nil {
		return err
	}
	if format == "" || format == "wide" {
		report.summary(cmd.ErrOrStderr(), time.Now())
		plancmd.AnnounceNAS(cmd, report.NAS)
		if os.Geteuid() != 0 {
			fmt.Fprintln(cmd.ErrOrStderr(), "Only root can inspect the disks completely: run this with sudo.")
		}
	}
	return tooFew
}

// findNAS adds the disks of another NAS. It ignores read errors, because the scan reports the disks that are unreadable.
func (r *DisksReport) findNAS(ctx context.Context, m nas.Machine, unresponsive []string) {
	var disks []storage.Disk
	for _, d := range r.Disks {
		if len(d.Contents)+len(d.Partitions) > 0 && !d.Because(storage.ReasonKind) && !slices.Contains(unresponsive, d.Name) {
			disks = append(disks, d.Disk)
		}
	}
	r.NAS, _ = m.Find(ctx, disks)
	for _, s := range r.NAS {
		for i, d := range r.Disks {
			if slices.Contains(s.Disks, d.Name) {
				r.Disks[i].NAS = s.ID
			}
		}
	}
}

// queryHealth queries several disks concurrently, because a failing disk may take many seconds. It also takes the agent's earlier readings
// into account.
func (r DisksReport) queryHealth(ctx context.Context, root string, looks smart.Looks) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(8)
	for i := range r.Disks {
		group.Go(func() error {
			h, err := smart.Read(ctx, command.System{}, filepath.Join(root, "dev", r.Disks[i].Name))
			h = h.Follow(looks[r.Disks[i].ID], time.Now()).Health
			r.Disks[i].Health = &h
			return err
		})
	}
	return group.Wait()
}

func selectFrom(disks []storage.Disk, match disk.Match) (*selection, error) {
	chosen, err := match.Select(disks)
	s := &selection{DryRun: true, Selected: []storage.DiskID{}, Refused: []storage.DiskID{}}
	for _, d := range chosen.Selected {
		s.Selected = append(s.Selected, d.ID)
	}
	for _, d := range chosen.Refused {
		s.Refused = append(s.Refused, d.ID)
	}
	if err != nil {
		s.Error = err.Error()
		return s, fmt.Errorf("--match: %w", err)
	}
	return s, nil
}

// table builds the table of disks. The reasons go in the last column, because they can be of any length.
func (r DisksReport) table(wide bool) *console.Table {
	table := &console.Table{Header: []string{"ID", "NAME", "SIZE", "TYPE", "MODEL"}}
	if wide {
		table.Header = append(table.Header, "SERIAL", "BUS", "SECTORS", "BY-ID", "CONTENTS")
	}
	health := slices.ContainsFunc(r.Disks, func(d diskReport) bool { return d.Health != nil })
	if health {
		table.Header = append(table.Header, "HEALTH")
	}
	if r.Selection != nil {
		table.Header = append(table.Header, "SELECTED")
	}
	table.Header = append(table.Header, "FREE", "WHY NOT")
	for _, d := range r.Disks {
		row := []string{console.OrDash(string(d.ID)), d.Name, d.Size.Decimal(), media(d.Disk), console.OrDash(strings.TrimSpace(d.Vendor + " " +
			d.Model))}
		if wide {
			row = append(row, console.OrDash(d.Serial), console.OrDash(d.Bus), fmt.Sprintf("%d/%d", d.LogicalSector, d.PhysicalSector),
				console.OrDash(strings.Join(d.ByID, ",")), console.OrDash(diskContents(d.Disk)))
		}
		if health {
			row = append(row, strings.Join(append([]string{string(d.Health.State)}, d.Health.Concerns...), ", "))
		}
		if r.Selection != nil {
			row = append(row, yesNo(slices.Contains(r.Selection.Selected, d.ID)))
		}
		why := d.Why()
		if i := slices.IndexFunc(r.NAS, func(s *nas.Set) bool { return s.ID == d.NAS }); i >= 0 {
			why = fmt.Sprintf("disk of the %s; %s", r.NAS[i], why)
		}
		table.Rows = append(table.Rows, append(row, yesNo(d.Free), console.OrDash(why)))
	}
	return table
}

func yesNo(is bool) string {
	if is {
		return "yes"
	}
	return "no"
}

func media(d storage.Disk) string {
	switch {
	case strings.HasPrefix(d.Bus, "nvme"):
		return "nvme"
	case d.Rotational:
		return "hdd"
	default:
		return "ssd"
	}
}

// diskContents lists the recognized contents of a disk.
func diskContents(d storage.Disk) string {
	var kinds []string
	for _, c := range d.Contents {
		text := c.Kind
		if c.Label != "" {
			text += "=" + c.Label
		}
		kinds = append(kinds, text)
	}
	return strings.Join(kinds, ",")
}

// summary prints the age of the scan and the result of the selection.
func (r DisksReport) summary(out io.Writer, now time.Time) {
	free := 0
	for _, d := range r.Disks {
		if d.Free {
			free++
		}
	}
	fmt.Fprintf(out, "\n%s, %d free; scanned %s ago in %s\n", plural.Count(len(r.Disks), "disk"), free,
		now.Sub(r.Scanned).Round(time.Second), time.Duration(r.Took*float64(time.Second)).Round(time.Millisecond))
	if r.Selection != nil && r.Selection.Error == "" {
		fmt.Fprintf(out, "--match selects %s (%d more match but are not free). This is a dry run, no disk was changed.\n",
			plural.Count(len(r.Selection.Selected), "disk"), len(r.Selection.Refused))
	}
}
