package calccmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/dumpfile"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// clusterFiles are the flags that name a cluster's dumps.
type clusterFiles struct {
	osdmap, crush, pgs string
	markUpIn           bool
}

func (f *clusterFiles) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.osdmap, "osdmap", "", "`DUMP` file with the OSD map, from \"ceph osd dump -f json\", \"ceph report\" or "+
		"\"osdmaptool --dump json\" (default: read the running cluster)")
	flags.StringVar(&f.crush, "crush", "", "`FILE` with the CRUSH map: binary (recommended), text or JSON; not needed with \"ceph report\"")
	flags.StringVar(&f.pgs, "pgs", "",
		"`PGDUMP` file with the size of each PG, from \"ceph pg dump -f json\" (default: all PGs are treated as equal in size)")
	flags.BoolVar(&f.markUpIn, "mark-up-in", false, "treat all OSDs as up and in, as osdmaptool does with this flag")
	console.AddNamespaceFlag(cmd)
	cmd.MarkFlagsMutuallyExclusive("osdmap", "namespace")
}

// read reads the dumps, or the running cluster. If the map has no OSDs, as from osdmaptool --createsimple, all are marked up and in. If all
// OSDs are down, they are marked up.
func (f *clusterFiles) read(cmd *cobra.Command) (c placement.Cluster, err error) {
	switch given := cmd.Flags().Changed; {
	case f.osdmap != "":
		c, err = f.readFiles()
	case given("osdmap") || given("crush") || given("pgs"):
		err = fault.New(fault.Invalid, "--osdmap is required with dumps; to read the running cluster, omit --osdmap, --crush and --pgs")
	default:
		c, err = readRunningCluster(cmd)
	}
	if err != nil {
		return c, err
	}
	warn := cmd.ErrOrStderr()
	if f.markUpIn || c.OSDs.Existing() == 0 {
		if !f.markUpIn {
			fmt.Fprintln(warn, "note: the OSD map lists no OSDs, so all OSDs of the CRUSH map are treated as up and in (--mark-up-in)")
		}
		c.OSDs.MarkUpIn()
	}
	if c.OSDs.AllDown() {
		fmt.Fprintln(warn, "note: no OSD is up in this map, so all existing OSDs are treated as up")
		c.OSDs.MarkUp()
	}
	if c.OSDs.Ratios == (osdmap.Ratios{}) && len(c.Disks) > 0 {
		fmt.Fprintln(warn, "note: the OSD map has no nearfull, backfillfull and full ratios, so Ceph's defaults are used")
		c.OSDs.Ratios = osdmap.DefaultRatios()
	}
	var down []string
	for id, o := range c.OSDs.OSDs {
		if o.IsDownAndIn() {
			down = append(down, "osd."+strconv.Itoa(id))
		}
	}
	if len(down) > 0 {
		fmt.Fprintf(warn, "note: no data is planned to move to OSDs that are down: %s\n", strings.Join(down, ", "))
	}
	if !c.OSDs.TakesUpmaps() {
		fmt.Fprintln(warn, "note: Ceph accepts upmaps only after `ceph osd set-require-min-compat-client luminous`")
	}
	if note := c.UnknownNote(); note != "" {
		fmt.Fprintln(warn, "note: "+note)
	}
	return c, nil
}

func (f *clusterFiles) readFiles() (placement.Cluster, error) {
	c, err := readDump("osdmap", f.osdmap, func(data []byte) (c placement.Cluster, err error) {
		if c.OSDs, err = osdmap.Parse(data); err != nil || f.crush != "" {
			return c, err
		}
		if c.Crush, err = crush.Parse(data); err != nil {
			return c, fault.New(fault.Invalid,
				"the dump has no usable CRUSH map, so --crush is required: save one with `ceph osd getcrushmap -o FILE`")
		}
		return c, nil
	})
	if err == nil && f.crush != "" {
		c.Crush, err = readCrushMap(f.crush)
	}
	if err != nil || f.pgs == "" {
		return c, err
	}
	return readDump("pgs", f.pgs, func(data []byte) (_ placement.Cluster, err error) {
		c.PGs, c.Disks, err = placement.ParsePGDump(data)
		return c, err
	})
}

// readCrushMap reads the file of the flag --crush. An empty text is a valid map, but it is what a failed redirection leaves behind.
func readCrushMap(path string) (*crush.Map, error) {
	return readDump("crush", path, func(data []byte) (*crush.Map, error) {
		m, err := crush.Parse(data)
		if err == nil && len(m.Devices)+len(m.Buckets)+len(m.Rules) == 0 {
			return nil, fault.New(fault.Invalid, "the CRUSH map is empty: save it again with `ceph osd getcrushmap -o FILE`")
		}
		return m, err
	})
}

// readDump parses the file that a flag names.
func readDump[T any](flag, path string, parse func([]byte) (T, error)) (value T, err error) {
	data, err := dumpfile.Read(path)
	if _, named := errors.AsType[*fs.PathError](err); named {
		return value, fmt.Errorf("--%s: %w", flag, err)
	}
	if err == nil {
		value, err = parse(data)
	}
	if err != nil {
		return value, fmt.Errorf("--%s %s: %w", flag, path, err)
	}
	return value, nil
}

// readRunningCluster runs the ceph command to get the three dumps.
func readRunningCluster(cmd *cobra.Command) (c placement.Cluster, err error) {
	ceph, where, err := findCeph(cmd)
	if err != nil {
		return c, err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "note: reading %s\n", where)
	query := func(args ...string) ([]byte, error) {
		data, err := dumpfile.Collect(func(out io.Writer) error {
			program := ceph(append([]string{"--connect-timeout", "20", "--rados-mon-op-timeout", "120"}, args...))
			program.Stdout = out
			_, err := command.System{}.Run(cmd.Context(), program)
			return err
		})
		if err != nil {
			return nil, fault.New(fault.Unavailable,
				"read %s: %w; check that the cluster is running, or specify dumps with --osdmap and --crush", where, err)
		}
		return data, nil
	}
	data, err := query("osd", "dump", "-f", "json")
	if err != nil {
		return c, err
	}
	if c.OSDs, err = osdmap.Parse(data); err != nil {
		return c, err
	}
	if data, err = query("osd", "getcrushmap", strconv.FormatInt(c.OSDs.Epoch, 10), "-o", "-"); err != nil {
		return c, err
	}
	if c.Crush, err = crush.Parse(data); err != nil {
		return c, fmt.Errorf("parse the cluster's CRUSH map: %w", err)
	}
	if data, err = query("pg", "dump", "-f", "json"); err != nil {
		return c, err
	}
	c.PGs, c.Disks, err = placement.ParsePGDump(data)
	return c, err
}

// findCeph returns a function that builds a ceph command line for the selected cluster, and a description of that cluster.
func findCeph(cmd *cobra.Command) (ceph func(args []string) command.Cmd, where string, err error) {
	if namespace, selected := console.NamespaceOf(cmd); selected {
		client, err := console.KubectlIn(cmd, namespace)
		if err != nil {
			return nil, "", err
		}
		pod, _, err := client.MonitorPod(cmd.Context(), kubectl.MonContainer)
		return func(args []string) command.Cmd {
			return client.Exec(pod, kubectl.MonContainer, kubectl.CephTool(append([]string{"ceph"}, args...)...))
		}, "the cluster in the namespace " + client.Namespace, err
	}
	const orDumps = "or specify dumps with --osdmap and --crush"
	dir, _ := cmd.Flags().GetString("data-dir")
	paths := config.Paths{Dir: cmp.Or(dir, console.DefaultDataDir)}
	var env []string
	keyring, err := os.Open(paths.Keyring(config.Admin))
	switch {
	case err == nil:
		_ = keyring.Close() // the file was opened only to check access
		env, where = paths.AdminEnvironment(), "the cluster in "+paths.Dir
	case !errors.Is(err, fs.ErrNotExist):
		return nil, "", fmt.Errorf("read the administrator's key: %w", err)
	case cmd.Flags().Changed("data-dir") || os.Getenv(console.DataDirVariable) != "":
		return nil, "", fault.New(fault.NotFound, "there is no cluster in %s: check --data-dir, %s", paths.Dir, orDumps)
	default:
		where = "the default cluster of the `ceph` command"
	}
	if _, err := exec.LookPath("ceph"); err != nil {
		return nil, "", fault.New(fault.NotFound, "reading a running cluster needs the `ceph` command: install ceph-common, %s", orDumps)
	}
	return func(args []string) command.Cmd { return command.Cmd{Name: "ceph", Args: args, Env: env} }, where, nil
}
