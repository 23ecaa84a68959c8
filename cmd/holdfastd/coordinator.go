package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/raftnode"
	"github.com/holdfast-storage/holdfast/pkg/control/expansion"
	"github.com/holdfast-storage/holdfast/pkg/control/hardware"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
)

// certReloadInterval is how often a process checks for a renewed certificate.
const certReloadInterval = 10 * time.Second

type coordinatorFlags struct {
	name, dir, address, listen, certs string
	members, moved                    map[string]string
	membersDNS                        string
	membersCount                      int
	heartbeat, stall                  time.Duration
	monitors                          []string
	monitorsFile                      string
	cephUser, cephKeyFile             string
	metrics                           string
	recover                           bool
	restored, history                 string
	ca, join                          string
}

func coordinatorCommand() *cobra.Command {
	var f coordinatorFlags
	cmd := &cobra.Command{
		Use:     "coordinator",
		Short:   "Run a coordinator, which manages plans together with the other coordinators",
		Example: "  holdfastd coordinator --address 10.0.0.1:7480 --members c1=10.0.0.1:7480,c2=10.0.0.2:7480,c3=10.0.0.3:7480",

		Long: "`holdfast coordinator init` creates the certificates. If --dir is empty, --members creates a new set of coordinators. " +
			"To add a coordinator later, start it without --members and run `holdfast coordinator add`.\n\n" +
			"If the disk of a coordinator hangs, the process exits with status 3, so that another coordinator can become the leader. " +
			"Let systemd or Kubernetes restart it.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.name, "name", "", "name of this coordinator (default: the name in its certificate)")
	flags.StringVar(&f.dir, "dir", "/var/lib/holdfast/coordinator", "directory for the Raft log and its snapshots")
	flags.StringVar(&f.address, "address", "", "HOST:PORT at which the other coordinators reach this one")
	flags.StringVar(&f.listen, "listen", "", "HOST:PORT to listen on (default: --address)")
	flags.StringVar(&f.certs, "certs", "/etc/holdfast/certs",
		"directory with ca.crt, tls.crt and tls.key; the coordinator uses new files without a restart")
	flags.StringVar(&f.ca, "ca", "",
		"directory with the CA's key, required to issue certificates for join tokens (default: this coordinator does not accept join tokens)")
	flags.StringVar(&f.join, "join", "", "join token from \"holdfast coordinator token create\", or a file with the token; "+
		"the coordinator uses it if --certs has no valid certificate")
	flags.StringToStringVar(&f.members, "members", nil, "all members of a new set of coordinators, as `NAME=HOST:PORT,...`")
	flags.StringToStringVar(&f.moved, "moved", nil,
		"changed addresses of coordinators, as `HOST:PORT=HOST:PORT,...` (old=new); give all coordinators the same list")
	flags.StringVar(&f.membersDNS, "members-dns", "",
		"use the SRV records of this name instead of --members; the first label of each target is the name of the member")
	flags.IntVar(&f.membersCount, "members-count", 3,
		"number of coordinators to expect with --members-dns; startup waits until DNS lists all of them")
	flags.DurationVar(&f.heartbeat, "heartbeat", raftnode.DefaultHeartbeat,
		"how long the leader may be unreachable before a new leader is elected")
	flags.DurationVar(&f.stall, "stall", 3*time.Second, "how long a write may take before the disk is considered hung")
	flags.BoolVar(&f.recover, "recover", false, "recover from the permanent loss of most coordinators: make this coordinator the only "+
		"member, keep its data, and exit. Then start it again without this flag")
	flags.StringVar(&f.restored, "restored", "",
		"like --recover, but keep running afterwards; the value is a unique name for this recovery, so that a restart does not repeat it")
	flags.StringVar(&f.history, "history", "",
		"name of the last recovery, in lower-case letters and digits; coordinators with another name cannot connect to this one")
	flags.StringVar(&f.metrics, "metrics-listen", "", metricsAddress+", such as 127.0.0.1:9285 (default: none)")
	flags.StringSliceVar(&f.monitors, "ceph-monitors", nil, "HOST:PORT of the monitors of the Ceph cluster to balance (default: none)")
	flags.StringVar(&f.monitorsFile, "ceph-monitors-file", "", "use the monitors in this `FILE` instead of --ceph-monitors, one on each "+
		"line, such as [v2:10.0.0.1:3300,v1:10.0.0.1:6789]; the coordinator reads the file at each attempt to connect")
	flags.StringVar(&f.cephUser, "ceph-user", "hf-coordinator", "Ceph user, without \"client.\"")
	flags.StringVar(&f.cephKeyFile, "ceph-key-file", "/etc/holdfast/ceph.key", "file that contains the Ceph user's key and nothing else")
	_ = cmd.MarkFlagRequired("address")
	cmd.MarkFlagsMutuallyExclusive("members", "members-dns")
	cmd.MarkFlagsMutuallyExclusive("ceph-monitors", "ceph-monitors-file")
	return cmd
}

// hasCeph reports whether the coordinator manages a Ceph cluster.
func (f *coordinatorFlags) hasCeph() bool { return len(f.monitors) > 0 || f.monitorsFile != "" }

// currentMonitors returns the addresses of the monitors.
func (f *coordinatorFlags) currentMonitors() ([]string, error) {
	if f.monitorsFile == "" {
		return f.monitors, nil
	}
	data, err := userfile.ReadText(f.monitorsFile)
	if err != nil {
		return nil, fmt.Errorf("read the monitors' addresses: %w", err)
	}
	monitors := strings.Fields(string(data))
	if len(monitors) == 0 {
		return nil, fault.New(fault.NotFound, "%s contains no monitor address", f.monitorsFile)
	}
	return monitors, nil
}

func (f *coordinatorFlags) run(cmd *cobra.Command) error {
	format, _ := cmd.Flags().GetString("log-format")
	level, _ := cmd.Flags().GetString("log-level")
	log, err := logging.NewLogger(os.Stderr, format, level)
	if err != nil {
		return err
	}
	if err := needsCeph(); err != nil && f.hasCeph() {
		return err
	}
	store, err := identify(cmd.Context(), f.certs, f.join, pki.Identity{Role: pki.Coordinator, Name: f.name}, log)
	if err != nil {
		return err
	}
	f.name = store.Identity().Name
	if f.listen == "" {
		f.listen = f.address
	}
	alone, itself := raftnode.Config{
		Name: f.name, Dir: f.dir, Address: f.address, Certs: store, Log: log,
	}, []raftnode.Member{{Name: f.name, Address: f.address}}
	if f.recover {
		return raftnode.Recover(alone, itself)
	}
	if f.restored != "" {
		if err := raftnode.RecoverOnce(alone, itself, f.restored); err != nil {
			return err
		}
	}
	return f.serve(cmd.Context(), store, log.With(logging.KeyDaemon, "coordinator", "member", f.name))
}

func (f *coordinatorFlags) serve(ctx context.Context, store *pki.Store, log *slog.Logger) error {
	everybody := []pki.Role{pki.Coordinator, pki.Agent, pki.Admin, pki.Operator}
	port, err := store.Listen(ctx, f.listen, map[pki.Protocol][]pki.Role{
		pki.GRPC: everybody, pki.Raft: {pki.Coordinator}, pki.Join: nil,
	})
	if err != nil {
		return err
	}
	defer func() { _ = port.Close() }()
	var metrics net.Listener
	if f.metrics != "" {
		if metrics, err = listenMetrics(ctx, f.metrics, func() (*pki.Store, error) { return store, nil }); err != nil {
			return err
		}
		log.Info("metrics", "address", metrics.Addr().String())
	}
	work, ctx := errgroup.WithContext(ctx)
	node, err := raftnode.Start(raftnode.Config{
		Name: f.name, Dir: f.dir, Address: f.address, Listener: port.For(pki.Raft), Certs: store, Members: f.initialMembers(),
		Discover: f.discover(ctx, log), Vet: f.checkBootstrap(ctx, store), Moved: f.moved, History: f.history,
		Heartbeat: f.heartbeat, Stall: f.stall, Log: log,
		Stalled: func(err error) { // a graceful shutdown would also block on the disk
			log.Error("exit", logging.KeyError, err)
			os.Exit(3)
		},
	})
	if err != nil {
		return err
	}
	var planner coordinator.Planner
	var keeper coordinator.Pools
	var watch *survey.Watcher
	if f.hasCeph() {
		dialer := newDialer()
		defer dialer.Close()
		later := &rebalance.Planner{}
		all := &pools.Keeper{Connected: later.Cluster, RaisesPGs: true}
		planner, keeper, watch = later, all, &survey.Watcher{Connected: later.Cluster}
		work.Go(func() error {
			(&coordinator.Adviser{Log: node, Pools: all.Suggest, Balance: later.Suggest, Logger: log}).Run(ctx)
			return nil
		})
		work.Go(func() error { return f.work(ctx, node, dialer, expansion.Planner{Pools: all, Balance: later}, log) })
		work.Go(func() error {
			later.Guard(ctx, func() bool { _, leads := node.Leads(); return leads })
			return nil
		})
	}
	server := coordinator.New(node, node, store, planner, keeper, log)
	server.Watch = watch
	if f.ca != "" {
		ca, err := pki.ReadCA(f.ca)
		if err != nil {
			return errors.Join(err, node.Close())
		}
		server.CA = &ca
	}
	if metrics != nil {
		work.Go(func() error { return jsonrpc.Serve(ctx, metrics, server.MetricsHandler()) })
	}
	api, joining := server.GRPC(), server.Joining()
	work.Go(func() error {
		store.Follow(ctx, certReloadInterval, func(err error) { log.Warn("cannot load the new certificate", logging.KeyError, err) })
		return nil
	})
	work.Go(func() error {
		server.FollowVersions(ctx)
		return nil
	})
	work.Go(func() error { return api.Serve(port.For(pki.GRPC)) })
	work.Go(func() error {
		<-ctx.Done()
		api.Stop()
		return joining.Close()
	})
	work.Go(func() error {
		if err := joining.Serve(coordinator.Plain(port.For(pki.Join))); !errors.Is(err, http.ErrServerClosed) {
			return fmt.Errorf("serve join requests: %w", err)
		}
		return nil
	})
	log.Info("coordinator is listening", "address", f.address)
	return errors.Join(work.Wait(), node.Close())
}

// cephRetryInterval is the delay between attempts to connect to Ceph.
const cephRetryInterval = 5 * time.Second

// dnsRetryInterval is the delay between DNS lookups of the members.
const dnsRetryInterval = 2 * time.Second

// work runs the Ceph management tasks of the leading coordinator. It first waits for the Ceph cluster, which may start later than the
// coordinators after a power cut.
func (f *coordinatorFlags) work(
	ctx context.Context, node *raftnode.Node, dialer ceph.Dialer, planners expansion.Planner, log *slog.Logger,
) error {
	var cluster ceph.Cluster
	err := wait.Until(ctx, cephRetryInterval, func() (bool, error) {
		var err error
		if cluster, err = f.ceph(ctx, dialer); err != nil && ctx.Err() == nil {
			log.Warn("the Ceph cluster is not responding", logging.KeyError, err)
		}
		return err == nil, nil
	})
	if err != nil {
		return nil // cancelled
	}
	planners.Balance.Connected(cluster)
	bounds := func() (t rebalance.Throttle) {
		node.View(func(s *fsm.State) {
			t = rebalance.Throttle{
				Backfills: s.Throttle.Backfills, Bytes: s.Throttle.Bytes, Latency: s.Throttle.Latency, Degraded: s.Limits().Degraded,
			}
		})
		return t
	}
	steps := rebalance.Steps(cluster, bounds)
	maps.Copy(steps, pools.Steps(cluster))
	steps[expansion.Kind] = (&coordinator.Expansions{Log: node, Next: planners.Next}).NewStep
	steps[hardware.KindDrainHost] = hardware.NewDrainStep(cluster)
	worker := coordinator.Worker{
		Log: node, Registry: steps, Logger: log, Replanner: planners.Balance,
		Trouble:     func(ctx context.Context) (string, error) { return rebalance.Trouble(ctx, cluster, bounds().Degraded) },
		PoolTrouble: func(ctx context.Context) (string, error) { return rebalance.Trouble(ctx, cluster, 1) },
	}
	return worker.Run(ctx)
}

// ceph opens a connection to the Ceph cluster.
func (f *coordinatorFlags) ceph(ctx context.Context, dialer ceph.Dialer) (ceph.Cluster, error) {
	key, err := userfile.ReadText(f.cephKeyFile)
	if err != nil {
		return nil, fmt.Errorf("read key of client.%s: %w", f.cephUser, err)
	}
	monitors, err := f.currentMonitors()
	if err != nil {
		return nil, err
	}
	return dialer.Dial(ctx, ceph.Endpoint{ID: "ceph", Monitors: monitors}, ceph.Credentials{
		User: f.cephUser, Key: storage.NewSecret(strings.TrimSpace(string(key))),
	})
}

// discover returns a function that waits until DNS lists all members of a new cluster. It returns nil if --members-dns is not set.
func (f *coordinatorFlags) discover(ctx context.Context, log *slog.Logger) func() ([]raftnode.Member, error) {
	if f.membersDNS == "" {
		return nil
	}
	return func() (list []raftnode.Member, err error) {
		return list, wait.Until(ctx, dnsRetryInterval, func() (bool, error) {
			found, err := coordinatorapi.Lookup(ctx, net.DefaultResolver, f.membersDNS)
			if len(found) != f.membersCount {
				log.Info("waiting for the DNS SRV records to list all coordinators",
					"name", f.membersDNS, "named", len(found), "want", f.membersCount, logging.KeyError, err)
				return false, nil
			}
			for _, m := range found {
				list = append(list, raftnode.Member{Name: m.Name, Address: m.Address})
			}
			if !slices.ContainsFunc(list, func(m raftnode.Member) bool { return m.Name == f.name }) {
				return false, fault.New(fault.Invalid, "the DNS records of %s list the members %v, but not this coordinator (%s)",
					f.membersDNS, list, f.name)
			}
			return true, nil
		})
	}
}

// initialMembers returns the initial members of a new cluster, sorted by name.
func (f *coordinatorFlags) initialMembers() []raftnode.Member {
	var list []raftnode.Member
	for name, address := range f.members {
		list = append(list, raftnode.Member{Name: name, Address: address})
	}
	slices.SortFunc(list, func(a, b raftnode.Member) int { return strings.Compare(a.Name, b.Name) })
	return list
}
