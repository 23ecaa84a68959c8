package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/admin"
	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/cephfs"
	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/controller"
	"github.com/holdfast-storage/holdfast/csi/imageio"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/node"
	"github.com/holdfast-storage/holdfast/csi/rbd"
	"github.com/holdfast-storage/holdfast/csi/server"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/cli/manual"
)

// Compile-time checks that the implementations satisfy their consumers' interfaces.
var (
	_ controller.Backend  = (*rbd.Backend)(nil)
	_ controller.Backend  = (*cephfs.Backend)(nil)
	_ controller.Clusters = (*clustermap.Map)(nil)
	_ node.Clusters       = (*clustermap.Map)(nil)
	_ node.Devices        = (*attach.Devices)(nil)
	_ node.Directories    = (*attach.Directories)(nil)
	_ node.Observer       = (*server.Metrics)(nil)

	_ controller.FenceObserver   = (*server.Metrics)(nil)
	_ controller.ReclaimObserver = (*server.Metrics)(nil)
	_ controller.OrphanObserver  = (*server.Metrics)(nil)

	_ admin.Node   = (*node.Server)(nil)
	_ admin.Images = (*imageio.Server)(nil)
)

type csiFlags struct {
	services, drivers []string
	endpoints         map[storage.Driver]*string
	nodeID            string
	config            string
	credentialsDir    string
	stateDir          string
	attachSocket      string
	metricsListen     []string
	certs             string
	pluginRegistry    string
	kubeletSocketDir  string
	maxVolumes        int64
	topology          map[string]string
	topologyLabels    []string
	alpha             bool
	adminSocket       string
	trimEvery         time.Duration
	sparsifyEvery     time.Duration
}

func csiCommand() *cobra.Command {
	var rbdEndpoint, cephfsEndpoint string
	f := csiFlags{endpoints: map[storage.Driver]*string{storage.RBD: &rbdEndpoint, storage.CephFS: &cephfsEndpoint}}
	cmd := &cobra.Command{
		Use:   "csi",
		Short: "Serve CSI for RBD and CephFS volumes",
		Long: "The controller service creates, grows and deletes volumes and snapshots. The node service mounts volumes on its machine. " +
			"Kubernetes calls both over their sockets, and so does `holdfast volume`.",

		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&f.services, "services", []string{"controller", "node"}, "services to run: controller, node")
	flags.StringSliceVar(&f.drivers, "drivers", []string{"rbd", "cephfs"}, "drivers to run: rbd, cephfs")
	flags.StringVar(&rbdEndpoint, "rbd-endpoint", "unix:///run/holdfast/rbd.sock", "socket of the RBD driver")
	flags.StringVar(&cephfsEndpoint, "cephfs-endpoint", "unix:///run/holdfast/cephfs.sock", "socket of the CephFS driver")
	flags.StringVar(&f.nodeID, "node-id", "", "name of the node (default: the host name)")
	flags.StringVar(&f.config, "config", "/etc/holdfast/config.json", "file with the clusters, in the format of ceph-csi's config.json; "+
		"changes apply without a restart. kms.json in the same directory describes where the keys of encrypted volumes are stored")
	flags.StringVar(&f.credentialsDir, "credentials-dir", "",
		"directory with CLUSTER-ID/userID and CLUSTER-ID/userKey, for CSI requests that carry no secrets")
	flags.StringVar(&f.stateDir, "state-dir", "/var/lib/holdfast/node", "directory for the state of the node service")
	flags.StringVar(&f.attachSocket, "attach-socket", "/run/holdfast/attach.sock",
		`socket of "holdfastd attach", which attaches volumes with userspace Ceph clients instead of the kernel`)
	flags.StringArrayVar(&f.metricsListen, "metrics-listen", nil,
		metricsAddress+"; the process waits for that certificate before it listens; can be repeated (default: none)")
	flags.StringVar(&f.certs, "certs", "/etc/holdfast/certs",
		"directory with this process's ca.crt, tls.crt and tls.key, needed for serving metrics to other machines; "+
			"changed files are reloaded without a restart")
	flags.StringVar(&f.pluginRegistry, "kubelet-plugin-registry", "",
		"path of kubelet's plugins_registry directory, in which to register the drivers (default: do not register)")
	flags.StringVar(&f.kubeletSocketDir, "kubelet-socket-dir", "",
		"directory of the CSI sockets, as a path on the host for kubelet (default: the same path as in this process)")
	flags.StringToStringVar(&f.topology, "topology", nil, "topology of the node, as `KEY=VALUE,...`; all nodes must have the same keys")
	flags.StringSliceVar(&f.topologyLabels, "topology-labels", nil,
		"labels of the Kubernetes Node to use as topology, such as topology.kubernetes.io/zone")
	flags.Int64Var(&f.maxVolumes, "max-volumes", 0, "maximum number of volumes per driver on the node (0: no limit)")
	flags.StringVar(&f.adminSocket, "admin-socket", "",
		`private admin socket for the "holdfast volume" commands orphans, why-pending, rewrap and reclaim (default: none)`)
	flags.DurationVar(&f.trimEvery, "trim-every", 168*time.Hour,
		"how often the node reclaims the unused space of its mounted volumes (fstrim); 0: never")
	flags.DurationVar(&f.sparsifyEvery, "sparsify-every", 0,
		"how often the controller reclaims zero-filled space in RBD volumes that no node uses (rbd sparsify); 0: never")
	flags.BoolVar(&f.alpha, "alpha-capabilities", false,
		"also advertise alpha CSI capabilities (GET_SNAPSHOT); the calls work even without this flag")
	return cmd
}

// driverOf maps the values of --drivers to drivers.
var driverOf = map[string]storage.Driver{"rbd": storage.RBD, "cephfs": storage.CephFS}

func (f *csiFlags) check() error {
	for _, s := range f.services {
		if s != "controller" && s != "node" {
			return fmt.Errorf("--services: %q is neither controller nor node", s)
		}
	}
	for _, d := range f.drivers {
		if _, ok := driverOf[d]; !ok {
			return fmt.Errorf("--drivers: %q is neither rbd nor cephfs", d)
		}
	}
	if len(f.services) == 0 || len(f.drivers) == 0 {
		return errors.New("--services and --drivers must not be empty")
	}
	for key, value := range f.topology {
		if key == "" || value == "" {
			return fmt.Errorf("invalid --topology entry %q=%q: expected a key such as topology.kubernetes.io/zone and a value", key, value)
		}
	}
	if f.nodeID == "" {
		name, err := os.Hostname()
		if err != nil {
			return fmt.Errorf("find the host name: %w", err)
		}
		f.nodeID = name
	}
	return nil
}

// readTopology adds the Kubernetes Node's labels to the node's CSI topology segments.
func (f *csiFlags) readTopology(ctx context.Context) error {
	if len(f.topologyLabels) == 0 || !slices.Contains(f.services, "node") {
		return nil
	}
	api, err := node.LabelsInCluster()
	if err != nil {
		return fmt.Errorf("--topology-labels: %w", err)
	}
	labels, err := api.Read(ctx, f.nodeID, f.topologyLabels)
	if err != nil {
		return fmt.Errorf("--topology-labels: %w", err)
	}
	maps.Copy(labels, f.topology) // --topology overrides the labels
	f.topology = labels
	return nil
}

// csiParts holds the objects that the services of one process share.
type csiParts struct {
	flags    *csiFlags
	version  string
	log      *slog.Logger
	dialer   ceph.Dialer
	clusters *clustermap.Map
	kms      kms.Config
	metrics  *server.Metrics
	admin    *admin.Server
	added    chan struct{} // receives a value for each driver that has registered with admin
}

func (f *csiFlags) run(cmd *cobra.Command) error {
	if err := errors.Join(f.check(), needsCeph()); err != nil {
		return err
	}
	log, err := loggerOf(cmd)
	if err != nil {
		return err
	}
	clusters, err := clustermap.Open(f.config, f.credentialsDir)
	if err != nil {
		return err
	}
	clusters.Broken = func(err error) {
		log.Error("cannot read the cluster map file; still using the previous version, but a restart will fail until the file is fixed",
			logging.KeyError, err)
	}
	keys := kms.Load(filepath.Join(filepath.Dir(f.config), "kms.json"))
	if err := keys.Err(); err != nil {
		log.Error("a configured KMS is unusable", logging.KeyError, err)
	}
	if err := f.readTopology(cmd.Context()); err != nil {
		return err
	}
	dialer := newRequestDialer(f.nodeID+" "+*f.endpoints[storage.CephFS], log)
	defer dialer.Close()
	p := &csiParts{
		flags: f, version: manual.Version(version), log: log, dialer: dialer, clusters: clusters, kms: keys,
		metrics: server.NewMetrics(manual.Version(version), clusters.Err), admin: admin.New(log), added: make(chan struct{}, len(f.drivers)),
	}
	group, ctx := errgroup.WithContext(cmd.Context())
	if slices.Contains(f.services, "controller") && slices.Contains(f.drivers, "rbd") {
		images := imageio.New(dialer, clusters)
		p.admin.SetImages(images)
		group.Go(func() error { images.Run(ctx, log); return nil })
	}
	for _, name := range f.drivers {
		group.Go(func() error { return p.serve(ctx, driverOf[name]) })
	}
	if f.adminSocket != "" {
		group.Go(func() error { return p.serveAdmin(ctx) })
	}
	for _, address := range f.metricsListen {
		if address == "" { // an empty address disables the metrics
			continue
		}
		group.Go(func() error { return p.serveMetrics(ctx, address, certReloadInterval) })
	}
	return group.Wait()
}

// serveAdmin waits until all drivers have registered, then serves the admin API until ctx is done.
func (p *csiParts) serveAdmin(ctx context.Context) error {
	for range p.flags.drivers {
		select {
		case <-p.added:
		case <-ctx.Done():
			return nil
		}
	}
	listener, err := server.ListenUnix(ctx, server.SocketPath(p.flags.adminSocket))
	if err != nil {
		return fmt.Errorf("--admin-socket: %w", err)
	}
	return p.admin.Serve(ctx, listener)
}

// serve runs one driver's services until ctx is done and their work has finished.
func (p *csiParts) serve(ctx context.Context, driver storage.Driver) error {
	endpoint := *p.flags.endpoints[driver]
	s, err := server.Listen(ctx, endpoint, p.log, p.metrics, string(driver))
	if err != nil {
		return err
	}
	withController := slices.Contains(p.flags.services, "controller")
	who := &server.Identity{Driver: driver, Version: p.version, Controller: withController}
	csi.RegisterIdentityServer(s.Registrar(), who)
	background := []func(context.Context) error{s.Serve}
	if withController {
		c := p.controller(driver)
		defer c.Close()
		csi.RegisterControllerServer(s.Registrar(), c)
		if blocks, ok := c.ChangedBlocks(); ok {
			csi.RegisterSnapshotMetadataServer(s.Registrar(), blocks)
			who.Changes = true
		}
		csi.RegisterGroupControllerServer(s.Registrar(), c.Groups)
		who.Groups = c.Groups.Possible
		p.admin.AddController(driver, admin.Controller{Records: c.Admin, OrphanSearch: c.Orphans, Volumes: c})
		background = append(background, c.Cleaner.Clean, c.Fencer.WatchFences, c.Orphans.WatchOrphans, func(ctx context.Context) error {
			return c.Admin.SparsifyEvery(ctx, p.flags.sparsifyEvery)
		}, func(ctx context.Context) error { return c.Admin.WatchCaps(ctx, p.metrics.CapsMissing) })
	}
	if slices.Contains(p.flags.services, "node") {
		n, closeNode, err := p.node(driver)
		if err != nil {
			return err
		}
		defer closeNode()
		csi.RegisterNodeServer(s.Registrar(), n)
		p.admin.AddNode(driver, n)
		background = append(background, n.Run, func(ctx context.Context) error { return n.TrimEvery(ctx, p.flags.trimEvery) })
		if p.flags.pluginRegistry != "" { // on a machine, the supervisor checks the mounts
			background = append(background, func(ctx context.Context) error { return node.Report(ctx, n) })
		}
	}
	p.added <- struct{}{}
	if p.flags.pluginRegistry != "" {
		background = append(background, func(ctx context.Context) error { return p.register(ctx, driver, endpoint) })
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, work := range background {
		group.Go(func() error { return work(ctx) })
	}
	return group.Wait()
}

func (p *csiParts) controller(driver storage.Driver) *controller.Server {
	var backend controller.Backend = &rbd.Backend{Runner: command.System{}}
	if driver == storage.CephFS {
		backend = &cephfs.Backend{Log: p.log}
	}
	return controller.New(controller.Config{
		Backend: backend, Dialer: p.dialer, Clusters: p.clusters, KMS: p.kms, Now: time.Now,
		Owner: fmt.Sprintf("controller on %s, pid %d", p.flags.nodeID, os.Getpid()), Log: p.log, Alpha: p.flags.alpha, Fences: p.metrics,
		Reclaims: p.metrics, OrphanCounts: p.metrics, LostCounts: controller.UnknownLostObserver(p.metrics),
	})
}

func (p *csiParts) node(driver storage.Driver) (*node.Server, func(), error) {
	attachers := attach.Config{Socket: p.flags.attachSocket, Runner: command.System{}, Log: p.log}
	devices, directories := attach.NewDevices(attachers), attach.NewDirectories(attachers)
	n, err := node.New(node.Config{
		Driver: driver, NodeID: p.flags.nodeID, Dialer: p.dialer, Clusters: p.clusters, KMS: p.kms,
		Devices: devices, Directories: directories, Runner: command.System{},
		StateDir: p.flags.stateDir, MaxVolumes: p.flags.maxVolumes, Topology: p.flags.topology, Log: p.log, Observer: p.metrics,
		Kubelet: p.flags.pluginRegistry != "",
	})
	closeAll := func() {
		if n != nil {
			n.Wait()
		}
		devices.Close()
		directories.Close()
	}
	return n, closeAll, err
}

// register registers the driver's socket with kubelet.
func (p *csiParts) register(ctx context.Context, driver storage.Driver, endpoint string) error {
	seen := server.SocketPath(endpoint)
	if dir := p.flags.kubeletSocketDir; dir != "" {
		seen = filepath.Join(dir, filepath.Base(seen))
	}
	return node.ServeRegistration(ctx, node.Registration{
		Registry: p.flags.pluginRegistry, Driver: driver, Endpoint: seen, Log: p.log,
	})
}

func loggerOf(cmd *cobra.Command) (*slog.Logger, error) {
	format, _ := cmd.Flags().GetString("log-format")
	level, _ := cmd.Flags().GetString("log-level")
	return logging.NewLogger(os.Stderr, format, level)
}
