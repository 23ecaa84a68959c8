package standalone

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/process"
	"github.com/holdfast-storage/holdfast/pkg/rpc/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/coordinatorapi/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

// CoordinatorState is a coordinator's name and port.
type CoordinatorState struct {
	Name string `json:"name"`
	Port int    `json:"port"`
}

// The shared subdirectories of the coordinators' directory. Each member also has a subdirectory of its own.
const (
	caDir    = "ca"
	adminDir = localapi.AdminDir
	agentDir = "agent"
)

// assignCoordinatorPorts assigns ports to the coordinators of a cluster that has none. It prefers the top of the cluster's own port range.
func (s *State) assignCoordinatorPorts(count int) error {
	if len(s.Coordinators) > 0 {
		return nil
	}
	base := s.PortHigh + 1 - count
	err := checkPorts(s.Address, base, s.PortHigh)
	if err == nil {
		s.PortHigh = base - 1
	}
	// Otherwise use the middle of a port block, because stopped clusters may have fixed ports at both ends of their blocks.
	for at := s.PortHigh + portBlock/2; errors.Is(err, fault.Busy); at += portBlock {
		if at+count-1 > maxPort {
			return fault.New(fault.Exhausted, "cannot find %d consecutive free ports on %s above %d for the coordinators",
				count, s.Address, s.PortHigh)
		}
		base, err = at, checkPorts(s.Address, at, at+count-1)
	}
	if err != nil {
		return err
	}
	for i := range count {
		s.Coordinators = append(s.Coordinators, CoordinatorState{fmt.Sprint("c", i+1), base + i})
	}
	return nil
}

func (s *Supervisor) coordinatorDir(name string) string {
	return filepath.Join(localapi.CoordinatorDir(s.dir), name)
}

func (s *Supervisor) coordinatorAddress(c CoordinatorState) string {
	return net.JoinHostPort(s.state.Address, strconv.Itoa(c.Port))
}

// coordinators returns the coordinators of this machine.
func (s *Supervisor) coordinators() (list []CoordinatorState) {
	if !s.isMember() {
		return s.state.Coordinators
	}
	for _, c := range s.roster().CoordinatorsOn(s.self()) {
		address, _ := netip.ParseAddrPort(c.Address) // CoordinatorsOn has compared it
		list = append(list, CoordinatorState{c.Name, int(address.Port())})
	}
	return list
}

// coordinatorAddresses returns the addresses of all coordinators, those of this machine first.
func (s *Supervisor) coordinatorAddresses() []string {
	var list []string
	for _, c := range s.coordinators() {
		list = append(list, s.coordinatorAddress(c))
	}
	if s.isMember() {
		others := slices.DeleteFunc(s.roster().CoordinatorAddresses(), func(a string) bool { return slices.Contains(list, a) })
		list = append(list, others...)
	}
	return list
}

func (s *Supervisor) coordinatorKey() string { return s.coordinatorDir("ceph.key") }

func childCoordinator(c CoordinatorState) string { return "coordinator." + c.Name }

func (s *Supervisor) coordinatorCommand(c CoordinatorState) command.Cmd {
	var members []string
	for _, m := range s.state.Coordinators {
		members = append(members, m.Name+"="+s.coordinatorAddress(m))
	}
	cluster := []string{"--members", strings.Join(members, ","), "--ceph-monitors", strings.Join(s.config.MonitorAddresses(), ",")}
	if s.isMember() {
		cluster = s.memberCoordinatorArgs(c)
	}
	return command.Cmd{Name: s.tools.Executable, Args: slices.Concat([]string{
		"coordinator", "--ca", s.coordinatorDir(caDir), "--certs", s.coordinatorDir(c.Name), "--dir",
		filepath.Join(s.coordinatorDir(c.Name), "log"), "--address", s.coordinatorAddress(c),
	}, cluster, []string{"--ceph-key-file", s.coordinatorKey(), "--metrics-listen", s.metricsOf(childCoordinator(c))}, s.movedCoordinators())}
}

// startCoordinators issues the certificates and starts the members, which wait for Ceph on their own.
func (s *Supervisor) startCoordinators(ctx context.Context) error {
	if err := s.certify(time.Now()); err != nil {
		return err
	}
	for _, c := range s.state.Coordinators {
		if err := s.stopIfOutdated(ctx, childCoordinator(c), s.coordinatorCommand(c)); err != nil {
			return err
		}
		if _, err := s.supervise(childCoordinator(c), s.coordinatorCommand(c)); err != nil {
			return err
		}
	}
	return nil
}

// renewBefore is how long before its expiry a certificate is renewed, and renewInterval is how often the expiry is checked.
const (
	renewBefore   = certs.Life / 3
	renewInterval = time.Hour
)

// certify creates the CA, and issues any certificate that is missing, is about to expire, or lacks a host name. The services load new
// certificates automatically.
func (s *Supervisor) certify(now time.Time) error {
	s.certifying.Lock()
	defer s.certifying.Unlock()
	ca, err := certs.ReadCA(s.coordinatorDir(caDir))
	if errors.Is(err, fs.ErrNotExist) && !s.isMember() {
		if ca, err = certs.NewCA(s.state.FSID, now); err == nil {
			err = certs.WriteCA(s.coordinatorDir(caDir), ca)
		}
	}
	if err != nil {
		return err
	}
	wanted := map[string]certs.Identity{
		adminDir: {Role: certs.Admin, Name: "admin"},
		agentDir: {Role: certs.Agent, Name: s.state.agentName()},
	}
	for _, c := range s.coordinators() {
		wanted[c.Name] = certs.Identity{Role: certs.Coordinator, Name: c.Name}
	}
	issue, key := ca.Issue, ""
	if s.isMember() {
		wanted[adminDir] = certs.Identity{Role: certs.Admin, Name: s.state.Member}
		wanted[memberDir] = certs.Identity{Role: certs.Member, Name: s.state.Member}
		if issue, key, err = s.memberIssuer(ca); err != nil {
			return err
		}
	}
	for name, id := range wanted {
		dir := s.coordinatorDir(name)
		store, err := certs.Open(dir)
		if err == nil && store.Identity() == id && !needsRenewal(store.Expires(), ca, now) && store.Named() &&
			(key == "" || store.KeyHash() == key) {
			continue
		}
		pair, err := issue(id, now)
		if err != nil {
			return err
		}
		trusted, err := certs.Trust(dir, ca.Cert)
		if err != nil {
			return err
		}
		if err := certs.Write(dir, trusted, pair); err != nil {
			return err
		}
	}
	return writeIfChanged(filepath.Join(s.coordinatorDir(adminDir), coordinatorapi.EndpointsFile),
		coordinatorapi.EncodeEndpoints(s.coordinatorAddresses()), 0o600)
}

// needsRenewal reports whether a certificate expires soon, or was issued while the clock was ahead. A clock that is even earlier than the
// CA has not been set yet, so a certificate from it would be useless.
func needsRenewal(expires time.Time, ca certs.Pair, now time.Time) bool {
	if left := expires.Sub(now); left <= certs.Life+time.Hour {
		return left <= renewBefore
	}
	authority, err := tls.X509KeyPair(ca.Cert, ca.Key)
	return err == nil && now.After(authority.Leaf.NotBefore)
}

// memberIssuer returns the function that issues a member's certificates, all for the same key, and the hash of that key.
func (s *Supervisor) memberIssuer(ca certs.Pair) (issue func(certs.Identity, time.Time) (certs.Pair, error), hash string, err error) {
	key, request, err := certs.Request(s.coordinatorDir(memberDir))
	if err == nil {
		hash, err = certs.KeyHash(request)
	}
	return func(id certs.Identity, now time.Time) (certs.Pair, error) {
		cert, err := ca.SignRequest(id, request, now)
		return certs.Pair{Cert: cert, Key: key}, err
	}, hash, err
}

// machineIdentity opens the agent's certificate, which identifies this machine to remote readers of its metrics.
func (s *Supervisor) machineIdentity() (*certs.Store, error) {
	if err := s.certify(time.Now()); err != nil {
		return nil, err
	}
	store, err := certs.Open(s.coordinatorDir(agentDir))
	s.metricsCert = store
	return store, err
}

// renew renews certificates before they expire, until ctx is done.
func (s *Supervisor) renew(ctx context.Context) {
	for sleep(ctx, renewInterval) {
		if err := s.certify(time.Now()); err != nil {
			s.tools.Log.Error("could not renew certificates", obs.KeyError, err)
		}
		if err := s.renewGateway(ctx); err != nil && ctx.Err() == nil {
			s.tools.Log.Error("could not renew the S3 certificate", obs.KeyError, err)
		}
		for _, store := range []*certs.Store{s.metricsCert, s.member.cert} {
			if store == nil {
				continue
			}
			if err := store.Reload(); err != nil {
				s.tools.Log.Error("cannot load the new certificate", obs.KeyError, err)
			}
		}
	}
}

// ensureCoordinatorKey creates the coordinators' Ceph user and writes its key file.
func (s *Supervisor) ensureCoordinatorKey(ctx context.Context) error {
	key, err := s.ensureUser(ctx, daemon.Coordinator, daemon.CoordinatorCaps())
	if err != nil {
		return err
	}
	return writeIfChanged(s.coordinatorKey(), []byte(key.Reveal()+"\n"), 0o600)
}

// awaitLeader waits until a coordinator is the leader. For an existing cluster, a missing leader is only reported, because the cluster
// works without a leader and its agent still starts OSDs.
func (s *Supervisor) awaitLeader(ctx context.Context) error {
	err := s.checkLeader(ctx)
	if errors.Is(err, fault.Unavailable) && s.state.Formed {
		s.notify(err.Error())
		return nil
	}
	return err
}

func (s *Supervisor) checkLeader(ctx context.Context) error {
	client, err := s.dialCoordinators()
	if err != nil {
		return err
	}
	defer client.Close()
	return pollWithTimeout(ctx, csiTimeout, "no coordinator became the leader", filepath.Join(s.paths.Log(), "coordinator.*.out"),
		func(ctx context.Context) (bool, error) {
			var last error
			for _, address := range s.coordinatorAddresses() {
				api, err := client.At(address)
				if err != nil {
					return false, err
				}
				asking, cancel := context.WithTimeout(ctx, time.Second)
				status, err := api.GetStatus(asking, &coordinatorv1.GetStatusRequest{})
				cancel()
				if err == nil && status.GetLeader() != nil {
					return true, nil
				}
				last = errors.Join(last, fault.FromStatus(err))
			}
			return false, last
		})
}

// stopIfOutdated stops a child that runs with an outdated command line, such as one of an earlier version.
func (s *Supervisor) stopIfOutdated(ctx context.Context, name string, cmd command.Cmd) error {
	c := newChild(s.paths, name, cmd, s.tools.Log)
	p, err := process.Find(c.record, cmd)
	if errors.Is(err, fault.NotFound) || err == nil && slices.Equal(p.Args, append([]string{cmd.Name}, cmd.Args...)) {
		return nil
	}
	if err != nil {
		return err
	}
	return c.stop(ctx)
}

func (s *Supervisor) coordinatorChildren(get func(string, command.Cmd) *child) []*child {
	var list []*child
	for _, c := range s.coordinators() {
		list = append(list, get(childCoordinator(c), s.coordinatorCommand(c)))
	}
	return list
}
