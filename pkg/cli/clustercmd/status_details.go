package clustercmd

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/backupcmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func printResources(w io.Writer, s *statusapi.Status, wide bool) {
	c := s.Capacity
	fmt.Fprintf(w, "\ncapacity: %s of %s used (raw), %s free on the host; fullest OSD: %s\n",
		storage.Bytes(c.Used), storage.Bytes(c.Total), storage.Bytes(c.HostFree), fullestOSD(s.OSDs.List))
	fmt.Fprintf(w, "volumes:  %s rbd, %s cephfs\n", console.Count(s.Volumes.RBD), console.Count(s.Volumes.CephFS))
	backupcmd.PrintBackups(w, s)
	backupcmd.PrintMirrors(w, s)
	printS3(w, s.S3)
	fmt.Fprintf(w, "OSDs:     %d, %d up, %d in\n", s.OSDs.Total, s.OSDs.Up, s.OSDs.In)
	if s.AgeSeconds >= 0 {
		fmt.Fprintf(w, "updated:  %s ago\n", time.Duration(s.AgeSeconds*float64(time.Second)).Round(100*time.Millisecond))
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "\nPOOL\tSTORED\tAVAILABLE\tCOPIES\tPGS\tAPPLICATION")
	for _, p := range s.Pools {
		full := ""
		if p.Full {
			full = " (full)"
		}
		fmt.Fprintf(t, "%s\t%s\t%s%s\t%d\t%d\t%s\n",
			p.Name, storage.Bytes(p.Stored), storage.Bytes(p.MaxAvail), full, p.Size, p.PGs, strings.Join(p.Applications, ","))
	}
	if wide {
		fmt.Fprintln(t, "\nOSD\tSTATE\tUSED\tSIZE\tSTORE\t")
		for _, o := range s.OSDs.List {
			fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%s\t\n", o.ID, osdState(o), storage.Bytes(o.Used), storage.Bytes(o.Size), o.Store)
		}
	}
	_ = t.Flush() // there is nowhere to report a terminal write error
}

func printClient(w io.Writer, s *statusapi.Status) {
	fmt.Fprintf(w, "\nclient:   %s of cluster %s\n", s.Client, s.FSID)
	fmt.Fprintf(w, "volumes:  %s rbd, %s cephfs\n", console.Count(s.Volumes.RBD), console.Count(s.Volumes.CephFS))
}

func printS3(w io.Writer, s *statusapi.S3) {
	if s == nil {
		return
	}
	fmt.Fprintf(w, "S3:       %s: ", s.URL)
	if s.CA != "" {
		defer fmt.Fprintf(w, "          clients on other machines must trust this CA certificate: %s\n", s.CA)
	}
	switch {
	case s.Error != "":
		fmt.Fprintln(w, s.Error)
		return
	case s.Buckets < 0:
		fmt.Fprintln(w, "not counted yet")
		return
	}
	fmt.Fprintf(w, "%d buckets with %d objects, %s", s.Buckets, s.Objects, storage.Bytes(s.Bytes))
	if s.Garbage > 0 {
		fmt.Fprintf(w, "; %d RADOS objects of deleted data are awaiting garbage collection", s.Garbage)
	}
	fmt.Fprintln(w)
}

func printDaemons(w io.Writer, s *statusapi.Status, wide bool) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "\nDAEMON\tSTATE\tPID\tRESTARTS\tUPTIME\tLAST EXIT")
	for _, d := range s.Daemons {
		pid, uptime := "-", "-"
		if d.PID > 0 {
			pid, uptime = strconv.Itoa(d.PID), time.Duration(d.Uptime*float64(time.Second)).Round(time.Second).String()
		}
		last := d.LastExit
		if last == "" {
			last = "-"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%s\t%s\n", d.Name, d.State, pid, d.Restarts, uptime, last)
	}
	_ = t.Flush()
	fmt.Fprintln(w)
	if s.CephConf != "" {
		fmt.Fprintf(w, "ceph:     export CEPH_CONF=%s\n", shell.Quote(s.CephConf))
	}
	fmt.Fprintf(w, "metrics:  %s\n", s.MetricsURL)
	if wide {
		fmt.Fprintf(w, "csi:      %s\n          %s\nfsid:     %s\n", s.CSI.RBDSocket, s.CSI.CephFSSocket, s.FSID)
	}
}

// fullestOSD describes the fullest OSD, rather than the average usage.
func fullestOSD(list []statusapi.OSD) string {
	worst, name := -1.0, "unknown"
	for _, o := range list {
		if o.Size > 0 && float64(o.Used)/float64(o.Size) > worst {
			worst = float64(o.Used) / float64(o.Size)
			name = fmt.Sprintf("osd.%d %.0f %%", o.ID, 100*worst)
		}
	}
	return name
}

func osdState(o statusapi.OSD) string {
	words := map[bool]string{true: "up", false: "down"}[o.Up]
	return words + "," + map[bool]string{true: "in", false: "out"}[o.In]
}
