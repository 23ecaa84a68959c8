package shareserver

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// exportRetry is the time after which NFS-Ganesha reads its configuration again if an export is missing.
const exportRetry = 20 * time.Second

// ganesha runs NFS-Ganesha.
type ganesha struct {
	program
	server    share.Server
	version   version
	isCurrent bool // no process uses earlier settings

	conf         []byte // the configuration that the process has loaded, or is loading
	reloaded     time.Time
	exports      map[share.ID]*cephClient
	hasRecovered bool
	// watchers are the Ceph clients of the recovery state. Unless it is fenced, a deposed server erases its successor's list of clients.
	watchers []ceph.ClientAddress

	isReloading atomic.Bool // a configuration that the server rejects leaves the old exports in place
	reloading   Streak
	logging     sync.WaitGroup
}

// stop kills the server. Clients repeat the writes that they have not committed. A clean stop would start a grace period in the shared
// recovery state, also if another machine has taken over.
func (g *ganesha) stop() {
	g.terminate(0)
	g.logging.Wait()
	g.isReloading.Store(false)
	for _, c := range g.exports {
		c.forget()
	}
	g.exports, g.watchers, g.hasRecovered = nil, nil, false
}

// checkClients stops the server if it has exited, or if an export cannot work again.
func (g *ganesha) checkClients(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := g.checkExit()
	if g.isReloading.Load() && g.reloading.Extend() {
		err = errors.New("NFS-Ganesha has not loaded its new configuration")
	}
	for id, c := range g.exports {
		if len(c.sockets()) == 0 { // the export was removed, or is not loaded yet
			delete(g.exports, id)
		} else if err == nil {
			err = c.check(ctx)
		}
	}
	if g.fail(err) || g.isReplaced() {
		g.stop()
	}
}

// apply takes the status of each share's mount, and returns the status of the shares.
func (g *ganesha) apply(ctx context.Context, spec Spec, volumes map[share.ID]share.Status, mayStart bool) map[share.ID]share.Status {
	g.server = spec.Server
	wanted, conf := spec.With(share.NFS), ganeshaConfig(spec)
	if len(wanted) == 0 {
		g.stop()
		g.isCurrent, g.failure = true, nil
		return nil
	}
	if g.fail(durable.WriteIfChanged(ganeshaConf, conf, 0o600)) {
		g.stop()
	} else if mayStart && g.isDue() {
		g.start(ctx, spec.Address.Addr())
		g.conf, g.reloaded = conf, time.Now()
	}
	status := g.status(ctx, spec.Address.Addr())
	all, isIncomplete := map[share.ID]share.Status{}, false
	for _, one := range wanted {
		c := cmp.Or(g.exports[one.ID], &cephClient{name: g.server.NFSUser(one.ID)})
		all[one.ID] = status
		if g.isRunning() {
			g.exports[one.ID] = c
		}
		switch {
		case volumes[one.ID].Reason == reasonStalled:
			all[one.ID] = worst(status, volumes[one.ID])
		case !c.isOpen || !slices.Contains(spec.Recorded, c.address):
			all[one.ID], isIncomplete = worst(status, starting("NFS-Ganesha has not opened the volume"), volumes[one.ID]), true
		case !g.canBeFenced(spec.Recorded):
			all[one.ID] = worst(status, starting("the Ceph client of NFS-Ganesha's recovery state is not recorded yet"))
		}
	}
	isOutdated := !bytes.Equal(conf, g.conf)
	mayReload := status.Responds() && !g.isReloading.Load() // SIGHUP would kill the server during its start
	if mayReload && (isOutdated || isIncomplete && time.Since(g.reloaded) > exportRetry) {
		g.isReloading.Store(true)
		_ = g.process.Signal(unix.SIGHUP) // it may have exited
		g.conf, g.reloaded, g.reloading = conf, time.Now(), Streak{}
	}
	g.isCurrent = !g.isRunning() || !isOutdated && !g.isReloading.Load()
	return all
}

func (g *ganesha) canBeFenced(recorded []ceph.ClientAddress) bool {
	return len(g.watchers) > 0 && !slices.ContainsFunc(g.watchers, func(a ceph.ClientAddress) bool { return !slices.Contains(recorded, a) })
}

func (g *ganesha) start(ctx context.Context, address netip.Addr) {
	g.started = time.Now()
	if g.fail(cmp.Or(CheckPackages(share.NFS), CheckPort(share.NFS, address))) {
		return
	}
	if _, err := run(ctx, graceCommand(g.server, "member", g.server.Qualify(ganeshaNode))); err != nil {
		if _, err := run(ctx, graceCommand(g.server, "add", g.server.Qualify(ganeshaNode))); g.fail(err) {
			return
		}
	}
	g.exports, g.version = map[share.ID]*cephClient{}, readVersion(ctx, "ganesha.nfsd", "-v")
	log, output, err := os.Pipe()
	if g.fail(err) {
		return
	}
	defer output.Close()
	g.logging.Go(func() { g.followLog(log) })
	args := []string{"-F", "-f", ganeshaConf, "-L", "STDERR", "-p", privateDir + "/ganesha.pid"}
	g.launchWithOutput(command.Cmd{Name: "ganesha.nfsd", Args: args}, output)
}

// followLog copies the server's output until it exits. Without D-Bus, only the log confirms a reload.
func (g *ganesha) followLog(log io.ReadCloser) {
	defer log.Close()
	for lines := bufio.NewReader(log); ; {
		line, err := lines.ReadString('\n')
		fmt.Fprint(os.Stderr, line)
		if err != nil {
			return
		}
		if strings.HasSuffix(line, ":Reread exports complete\n") {
			g.isReloading.Store(false)
		}
	}
}

func (g *ganesha) findWatchers(ctx context.Context) {
	out, _ := run(ctx, command.Cmd{Name: "rados", Args: []string{ // the next Apply tries again
		"-c", cephConf, "--id", cephID(g.server.RecoveryUser()), "-p", config.PoolRecords, "-N", g.server.RecoveryNamespace(),
		"listwatchers", "grace",
	}})
	for word := range strings.FieldsSeq(string(out)) {
		if address, err := ceph.ParseClient(strings.TrimPrefix(word, "watcher=")); err == nil {
			g.watchers = append(g.watchers, address)
		}
	}
}

func (g *ganesha) status(ctx context.Context, address netip.Addr) share.Status {
	at := fmt.Sprintf("%s.%d.%d", cmp.Or(address, netip.AddrFrom4([4]byte{127, 0, 0, 1})), nfsPort>>8, nfsPort&0xff) // RFC 5665, 5.2.3.3
	status := g.probe(ctx, command.Cmd{Name: "rpcinfo", Args: []string{"-a", at, "-T", "tcp", "100003", "4"}})
	if status.Responds() && g.watchers == nil {
		g.findWatchers(ctx)
	}
	if !status.Responds() || g.hasRecovered {
		return status
	}
	epochs, _ := run(ctx, graceCommand(g.server, "dump")) // without them, the grace period cannot end either
	if g.hasRecovered = slices.Contains(strings.Fields(string(epochs)), "rec=0"); g.hasRecovered {
		return status
	}
	return share.Status{State: share.Recovering, Reason: "files can be opened once earlier clients have reconnected, or after 90 seconds"}
}

func (g *ganesha) listClients(config share.Config) (map[share.ID][]string, error) {
	all := map[share.ID][]string{}
	if !g.isRunning() {
		return all, nil
	}
	sockets, err := socketsOn(nfsPort, unix.BPF_TCP_ESTABLISHED)
	for _, one := range config.With(share.NFS) {
		for _, s := range sockets {
			if one.NFS.Allows(s.remote) {
				all[one.ID] = append(all[one.ID], s.remote.String())
			}
		}
	}
	return all, err
}
