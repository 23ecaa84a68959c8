package health

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// Of returns the verdict on a cluster.
func Of(f Facts) Verdict {
	if !f.Known {
		return unknown("unknown", "unknown", "unknown")
	}
	return Verdict{Data: f.data(), Writes: f.writes(), Spare: f.spare(), Raise: f.raise()}
}

// Down returns the verdict on a stopped cluster.
func Down() Verdict {
	return unknown("on disk, untouched since the cluster stopped", "not possible: the cluster is not running",
		"unknown until the cluster is running")
}

// Unwatched returns the verdict on a cluster whose daemons run without a supervisor.
func Unwatched() Verdict { return unknown("unknown", "unknown", "unknown") }

// ForClient returns the verdict for a machine that only uses the cluster. Such a machine does not know which OSDs share a disk, so the
// verdict keeps the faults, and drops all statements about redundancy.
func (v Verdict) ForClient() Verdict {
	const elsewhere = "not checked on a client: run `holdfast status` on the cluster's machine"
	if v.Data.Key == DataSafe || v.Data.Key == DataOneCopy {
		v.Data = Finding{Key: DataUnknown, Text: elsewhere}
	}
	v.Spare, v.Raise = Finding{Key: SpareUnknown, Text: "not checked on a client"}, nil
	return v
}

func unknown(data, writes, spare string) Verdict {
	return Verdict{
		Data: Finding{Key: DataUnknown, Text: data}, Writes: Finding{Key: WritesUnknown, Text: writes},
		Spare: Finding{Key: SpareUnknown, Text: spare},
	}
}

func (f Facts) hasCheck(code codes.Code) bool { return slices.Contains(f.Codes, code) }

// count returns the number of placement groups whose state satisfies the predicate, and the total number.
func (f Facts) count(is func(pgstate.State) bool) (those, all int) {
	for _, p := range f.PGs {
		all += p.Count
		if is(pgstate.State(p.State)) {
			those += p.Count
		}
	}
	return those, all
}

// whyUnreliable returns why the PG states cannot be trusted, or "".
func (f Facts) whyUnreliable() string {
	unknown, all := f.count(pgstate.State.Unknown)
	serving, _ := f.count(pgstate.State.Serving)
	switch {
	case f.NoManager || f.hasCheck(codes.MgrDown):
		return "no manager reports the state of the placement groups"
	case unknown > 0:
		return fmt.Sprintf("the OSDs have not reported the state of %d of %d placement groups", unknown, all)
	case all == 0 && len(f.Pools) > 0:
		return "Ceph has not reported on the placement groups yet"
	case serving < all: // Ceph already reports the fault, which explains a failed probe
		return ""
	case f.Probe == ProbeFailed:
		return "the OSDs do not respond"
	case f.Probe == ProbeMissing && f.empty():
		return "there are no pools yet"
	case f.Probe == ProbeMissing:
		return "the OSDs have not been tested yet"
	}
	return ""
}

// empty reports whether the cluster has neither pools nor placement groups.
func (f Facts) empty() bool {
	_, all := f.count(pgstate.State.Serving)
	return all == 0 && len(f.Pools) == 0
}

func (f Facts) data() Finding {
	damaged, all := f.count(pgstate.State.Damaged)
	clean, _ := f.count(pgstate.State.Clean)
	single := f.poolsWithoutSpare()
	switch doubt := f.whyUnreliable(); {
	case damaged > 0 || f.hasCheck(codes.DataDamaged):
		return Finding{Key: DataDamaged, Text: "damaged: some copies differ or are missing"}
	case f.empty(): // the monitors can list pools even without a manager or an OSD
		return Finding{Key: DataNone, Text: "no data is stored yet"}
	case doubt != "":
		return Finding{Key: DataUnknown, Text: "unknown: " + doubt}
	case len(single) > 0:
		return f.oneCopy(single, clean, all)
	case len(f.withWorstDisks().poolsWithoutSpare()) > 0:
		return f.unknownDisksFinding()
	case clean < all:
		return Finding{
			Key: DataDegraded, Args: Args{PGs: clean, OfPGs: all},
			Text: fmt.Sprintf("present, with reduced redundancy: %d of %d placement groups have all their copies", clean, all),
		}
	}
	copies := f.copies()
	switch {
	case f.Portable && f.NoPlacement:
		return Finding{Key: DataUnknown, Text: "unknown: the nodes of the portable OSDs' copies could not be determined"}
	case len(f.SharedNodes) > 0:
		return Finding{Key: DataSharedNode, Text: "present, with reduced redundancy: several copies are on " + list("node", f.SharedNodes)}
	case f.sharesDisks():
		return Finding{
			Key: DataSafe, Args: Args{Disks: f.sharedDisks(), HostLoses: f.hostLoses(), HostUnknown: f.NoPlacement},
			Text: "safe from the failure of one disk; some copies share " + list("disk", f.sharedDisks()),
		}
	case f.NoPlacement:
		return Finding{
			Key: DataSafe, Args: Args{Copies: copies, HostUnknown: true},
			Text: "safe from the failure of one disk; " + hostUnknownText,
		}
	case f.hostLoses():
		return Finding{
			Key: DataSafe, Args: Args{Copies: copies, HostLoses: true},
			Text: "safe from the failure of one disk, but the failure of a whole host can lose data",
		}
	case copies == 0:
		return Finding{Key: DataSafe, Text: "safe: all data has the copies and shards that its pools require"}
	}
	return Finding{Key: DataSafe, Args: Args{Copies: copies}, Text: fmt.Sprintf("safe: all data has %d copies", copies)}
}

// poolsWithoutSpare returns the pools that lose data if one disk fails.
func (f Facts) poolsWithoutSpare() (names []string) {
	for _, p := range f.Pools {
		if p.disks(p.spare()) < 1 {
			names = append(names, p.Name)
		}
	}
	return names
}

// hosts counts the hosts with OSDs.
func (f Facts) hosts() int {
	hosts := map[string]bool{}
	for _, osd := range f.OSDs {
		hosts[osd.Host] = true
	}
	return len(hosts)
}

// hostLoses reports whether there are several hosts, and one of them has too many of a PG's copies or shards to be lost.
func (f Facts) hostLoses() bool {
	return f.hosts() > 1 && slices.ContainsFunc(f.Pools, func(p Pool) bool { return p.OnHost > p.spare() })
}

// sharesDisks reports whether some PG has several copies on one disk.
func (f Facts) sharesDisks() bool {
	return slices.ContainsFunc(f.Pools, func(p Pool) bool { return p.OnDisk > 1 })
}

// sharedDisks returns the disks that hold several OSDs.
func (f Facts) sharedDisks() (names []string) {
	for _, osd := range f.OSDs {
		if osd.Disk != "" && !slices.Contains(names, osd.Disk) {
			names = append(names, osd.Disk)
		}
	}
	return names
}

// copies returns the number of copies that all pools have, or 0 if the pools differ.
func (f Facts) copies() (copies int) {
	for i, p := range f.Pools {
		if p.Data > 1 || i > 0 && p.Size != copies {
			return 0
		}
		copies = p.Size
	}
	return copies
}

func (f Facts) oneCopy(pools []string, clean, all int) Finding {
	if clean == all { // no data is moving off an OSD without weight, so its failure loses nothing
		f.OSDs = slices.DeleteFunc(slices.Clone(f.OSDs), func(o OSD) bool { return o.Weightless })
	}
	found := Finding{Key: DataOneCopy, Args: Args{Pools: pools, OSDs: len(f.OSDs), Disks: f.sharedDisks()}}
	shared := found.Args.Disks
	switch {
	case len(shared) == 1 && !slices.ContainsFunc(f.OSDs, func(o OSD) bool { return o.Disk == "" }):
		found.Text = fmt.Sprintf("not safe: all copies are on one disk, %s, and its failure loses everything", shared[0])
	case f.sharesDisks():
		found.Text = fmt.Sprintf("not safe: copies share %s, so a single disk failure loses data in %s",
			list("disk", shared), list("pool", pools))
	case len(f.OSDs) == 1:
		found.Text = "not safe: there is one copy, and the failure of its disk loses the data"
	case len(pools) == len(f.Pools) && f.copies() == 1:
		found.Text = fmt.Sprintf("not safe: there is one copy, and the failure of any of the %d disks loses data", len(f.OSDs))
	default:
		found.Text = fmt.Sprintf("not safe: the failure of one disk loses data of %s, because there is no redundant copy or shard",
			list("pool", pools))
	}
	if clean < all {
		found.Args.PGs, found.Args.OfPGs = clean, all
		found.Text += fmt.Sprintf("; %d of %d placement groups are clean", clean, all)
	}
	return found
}

func (f Facts) writes() Finding {
	active, all := f.count(pgstate.State.Serving)
	unknown, _ := f.count(pgstate.State.Unknown)
	switch {
	case f.hasCheck(codes.PoolFull), f.hasCheck(codes.HostFull) && f.Probe != ProbeWritten: // the OSDs may have disks of their own
		return Finding{Key: WritesRefused, Text: "refused: no space"}
	case active+unknown == 0 && all > 0:
		text := fmt.Sprintf("blocked: none of %d placement groups is active", all)
		return Finding{Key: WritesWait, Args: Args{PGs: all, OfPGs: all}, Text: text}
	case active+unknown < all:
		return Finding{
			Key: WritesWait, Args: Args{PGs: all - active, OfPGs: all}, Text: fmt.Sprintf("partly blocked: %d of %d placement groups are not active",
				all-active, all),
		}
	case f.Probe == ProbeFailed || f.Probe == ProbeRead:
		return Finding{Key: WritesStalled, Text: "stalled: a test write does not complete"}
	case f.whyUnreliable() != "":
		return Finding{Key: WritesUnknown, Text: "unknown: " + f.whyUnreliable()}
	case f.hasCheck(codes.AddressLost): // the test write makes new connections, but the volumes keep those from the lost address
		return Finding{Key: WritesUnknown, Text: "unknown: this machine has lost its address, so its volumes may hang"}
	case f.hasCheck(codes.MDSDown):
		return Finding{Key: WritesRBDOnly, Text: "RBD volumes are writable, but CephFS is blocked until its metadata server is active"}
	default:
		return Finding{Key: WritesWork, Text: "work"}
	}
}

// spare returns how many more OSDs may fail: the redundant copies or shards of the weakest pool, minus the OSDs that are already down.
func (f Facts) spare() Finding {
	if len(f.Pools) == 0 {
		return Finding{Key: SpareUnknown, Text: "there are no pools yet"}
	}
	if f.whyUnreliable() != "" || f.Probe == ProbeFailed || f.Probe == ProbeMissing {
		return Finding{Key: SpareUnknown, Text: "unknown"}
	}
	lose, write, single, away := math.MaxInt, math.MaxInt, false, f.missingCopies()
	for _, p := range f.withWorstDisks().Pools {
		lose, write = min(lose, p.disks(p.spare()-away)), min(write, p.disks(p.Size-p.MinSize-away))
		single = single || p.MinSize <= p.Data
	}
	if damaged, _ := f.count(func(s pgstate.State) bool { return s.Damaged() || s.Down() }); damaged > 0 || f.hasCheck(codes.DataDamaged) {
		lose, write = 0, 0 // any OSD may hold the only intact copy
	}
	a := Args{Lose: lose, Write: write, Hosts: f.hosts()}
	unit := "OSD"
	if f.sharesDisks() {
		unit = "disk"
	}
	if lose == 0 {
		return Finding{Key: SpareNone, Args: a, Text: "none: the loss of another " + unit + " can lose data"}
	}
	a.HostLoses, a.HostUnknown, a.Single = f.hostLoses(), f.NoPlacement, single && write == lose
	coded := slices.ContainsFunc(f.Pools, func(p Pool) bool { return p.Data > 1 })
	return Finding{Key: SpareOSDs, Args: a, Text: spareText(a, "more "+unit, coded)}
}

// missingCopies returns how many copies of a PG may be missing.
func (f Facts) missingCopies() (missing int) {
	clean, all := f.count(pgstate.State.Clean)
	for _, osd := range f.OSDs {
		// An OSD that is out no longer counts as missing once all PGs are clean, because its data has then been copied. An OSD that is down
		// but still in always counts, because any clean PG state is then outdated.
		if !osd.NeverStarted && (!osd.Up && osd.In || !osd.In && clean < all) {
			missing++
		}
	}
	if complete, _ := f.count(pgstate.State.Complete); complete < all {
		missing = max(missing, 1) // all OSDs are back, and recovery has not finished
	}
	return missing
}

func spareText(a Args, unit string, coded bool) string {
	var text string
	switch {
	case a.Write == 0:
		text = plural.Count(a.Lose, unit) + " without losing data, but writes stop at the first failure"
	case a.Write < a.Lose:
		text = fmt.Sprintf("%s without losing data; writes continue with up to %d down", plural.Count(a.Lose, unit), a.Write)
	default:
		text = plural.Count(a.Lose, unit)
	}
	switch {
	case a.Single && coded:
		text += "; data written during the outage has no redundancy"
	case a.Single:
		text += "; data written during the outage has only one copy"
	}
	if a.HostLoses {
		text += "; but the failure of a whole host can lose data"
	} else if a.HostUnknown {
		text += "; " + hostUnknownText
	}
	return text
}

// RaiseCommand is the command that shows the plan for giving pools more copies. With --yes, the command also runs the plan.
const RaiseCommand = "holdfast pool raise"

// raise returns a finding that proposes more copies for the pools that could have them.
func (f Facts) raise() *Finding {
	if len(f.Raises) == 0 {
		return nil
	}
	first := f.Raises[0]
	found := &Finding{
		Key: RaiseCopies, Command: RaiseCommand, Args: Args{OSDs: first.OSDs, Hosts: first.Hosts, Copies: first.From.Size, Wanted: first.To.Size},
	}
	for _, r := range f.Raises {
		found.Args.Pools = append(found.Args.Pools, r.Pool)
		found.Args.OSDs, found.Args.Hosts = max(found.Args.OSDs, r.OSDs), max(found.Args.Hosts, r.Hosts)
		found.Args.Copies, found.Args.Wanted = min(found.Args.Copies, r.From.Size), max(found.Args.Wanted, r.To.Size)
		found.Args.Bytes += r.Bytes
	}
	a := found.Args
	existing := fmt.Sprintf("there are %s on %s now", plural.Count(a.OSDs, "disk"), plural.Count(a.Hosts, "host"))
	if a.Hosts == 1 {
		existing = fmt.Sprintf("there are %s now", plural.Count(a.OSDs, "disk"))
	}
	var lag string
	switch {
	case a.Copies < a.Wanted:
		lag = fmt.Sprintf("%s %s although %d are possible", poolsKeepText(len(a.Pools)), copies(a.Copies), a.Wanted)
	case slices.ContainsFunc(f.Raises, func(r placement.Raise) bool { return r.From.Spread != r.To.Spread }):
		lag = fmt.Sprintf("the copies of %s are not spread across hosts", plural.Count(len(a.Pools), "pool"))
	case slices.ContainsFunc(f.Raises, func(r placement.Raise) bool { return r.From == r.To }):
		lag = fmt.Sprintf("copies of %s are missing until the new disks are used", plural.Count(len(a.Pools), "pool"))
	default:
		lag = plural.Count(len(a.Pools), "pool") + " may accept writes with only one copy left"
	}
	found.Text = fmt.Sprintf("%s, but %s: run `%s` (%s of data to copy)", existing, lag, RaiseCommand, a.Bytes)
	return found
}

func poolsKeepText(pools int) string {
	if pools == 1 {
		return "1 pool keeps"
	}
	return fmt.Sprintf("%d pools keep", pools)
}

func copies(n int) string {
	if n == 1 {
		return "1 copy"
	}
	return fmt.Sprintf("%d copies", n)
}

// list formats a noun followed by names, such as "pool a" or "pools a, b".
func list(what string, names []string) string {
	if len(names) != 1 {
		what += "s"
	}
	return what + " " + strings.Join(names, ", ")
}
