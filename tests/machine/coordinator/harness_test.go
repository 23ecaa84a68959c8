// Package coordinator tests coordinators as real processes that are killed or suspended, or whose disks hang.
package coordinator_test

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/tests/harness/port"
)

// cluster is a test's own set of coordinators.
type cluster struct {
	t       testing.TB
	dir     string
	names   []string
	address map[string]string
	data    map[string]string // the directory of each member's log
	extra   []string          // additional arguments for the members
	running map[string]*member
	network *network // the members' network; nil means the host's network

	programs map[string]string // the directory of each member that does not run the current programs
}

const bin = "../../../bin"

// limit is the timeout for operations that take seconds. It lets a test report what hangs before the whole test run times out.
const limit = 5 * time.Minute

// start starts a cluster of processes. data optionally specifies the members' log directories.
func start(t testing.TB, size int, data map[string]string, extra ...string) *cluster {
	t.Helper()
	return startIn(t, nil, size, data, extra...)
}

// startIn is like start, but uses a test's own network.
func startIn(t testing.TB, n *network, size int, data map[string]string, extra ...string) *cluster {
	t.Helper()
	c := &cluster{
		t: t, dir: t.TempDir(), address: map[string]string{}, data: map[string]string{}, extra: extra, running: map[string]*member{}, network: n,
	}
	args := []string{"coordinator", "init", filepath.Join(c.dir, "init")}
	for i := range size {
		name := fmt.Sprint("c", i+1)
		c.names = append(c.names, name)
		c.address[name] = n.address(i)
		if n == nil {
			c.address[name] = port.Free(t)
		}
		c.data[name] = filepath.Join(c.dir, name)
		if dir := data[name]; dir != "" {
			c.data[name] = dir
		}
		args = append(args, "--member", name+"="+c.address[name])
	}
	c.holdfast(args...)
	for _, name := range c.names {
		c.run(name)
	}
	t.Cleanup(func() {
		for name := range c.running {
			c.signal(name, syscall.SIGCONT)
			c.end(name, syscall.SIGKILL)
		}
	})
	return c
}

// holdfast runs the CLI and returns its output. A command that takes longer than limit is considered hung.
func (c *cluster) holdfast(args ...string) string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	out, err := exec.CommandContext(ctx, filepath.Join(bin, "holdfast"), args...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("holdfast %s: %v\n%s\n%s", strings.Join(args, " "), err, out, c.logs())
	}
	return string(out)
}

// asAdmin runs the CLI with the administrator's certificate.
func (c *cluster) asAdmin(args ...string) string {
	c.t.Helper()
	return c.holdfast(append(args, "--certs", c.certs("admin"))...)
}

func (c *cluster) certs(name string) string { return filepath.Join(c.dir, "init", name) }

// issue creates a certificate and opens it.
func (c *cluster) issue(role, name string) *pki.Store {
	c.t.Helper()
	c.holdfast("coordinator", "certificate", c.certs(role+"-"+name), "--ca", c.certs("ca"), "--role", role, "--name", name)
	return c.open(role + "-" + name)
}

func (c *cluster) open(name string) *pki.Store {
	c.t.Helper()
	store, err := pki.Open(c.certs(name))
	if err != nil {
		c.t.Fatal(err)
	}
	return store
}

// run starts a member.
func (c *cluster) run(name string) {
	c.t.Helper()
	m := &member{t: c.t, name: name, start: func() (*exec.Cmd, error) { return c.process(name) }}
	if err := m.begin(); err != nil {
		c.t.Fatal(err)
	}
	c.running[name] = m
}

// process starts a member's process.
func (c *cluster) process(name string) (*exec.Cmd, error) {
	var members []string
	for _, each := range c.names {
		members = append(members, each+"="+c.address[each])
	}
	log, err := os.OpenFile(filepath.Join(c.dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	args := []string{
		"coordinator", "--certs", c.certs(name), "--dir", c.data[name], "--address", c.address[name], "--members", strings.Join(members, ","),
	}
	args = append([]string{filepath.Join(cmp.Or(c.programs[name], bin), "holdfastd")}, append(args, c.extra...)...)
	args = append(c.network.within(name), args...)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	return cmd, cmd.Start()
}

func (c *cluster) signal(name string, s syscall.Signal) { c.running[name].signal(s) }

// end stops a member's process permanently and waits for it to exit.
func (c *cluster) end(name string, s syscall.Signal) {
	m := c.running[name]
	m.leave()
	m.signal(s)
	<-m.life().ended
	delete(c.running, name)
}

// client returns a client for all members that uses the given certificate.
func (c *cluster) client(store *pki.Store) *coordinatorapi.Client {
	var addresses []string
	for _, name := range c.names {
		addresses = append(addresses, c.address[name])
	}
	client := coordinatorapi.New(store, addresses)
	c.t.Cleanup(client.Close)
	return client
}

// leader polls the members until one of them reports a leader. The optional names exclude members, which are neither polled nor accepted as
// the leader.
func (c *cluster) leader(client *coordinatorapi.Client, but ...string) string {
	c.t.Helper()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		for _, name := range c.names {
			if slices.Contains(but, name) {
				continue
			}
			ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
			api, err := client.At(c.address[name])
			if err != nil {
				c.t.Fatal(err)
			}
			s, err := api.GetStatus(ctx, &coordinatorv1.GetStatusRequest{})
			cancel()
			if leads := s.GetLeader().GetName(); err == nil && leads != "" && !slices.Contains(but, leads) {
				return leads
			}
		}
	}
	c.t.Fatalf("nobody leads after a minute\n%s", c.logs())
	return ""
}

func (c *cluster) logs() string {
	var text strings.Builder
	for _, name := range c.names {
		data, err := os.ReadFile(filepath.Join(c.dir, name+".log"))
		fmt.Fprintf(&text, "== %s %v\n%s", name, err, data[max(0, len(data)-3000):])
	}
	return text.String()
}

// set writes a policy whose spec is a number, which the tests use as a register.
func set(ctx context.Context, client *coordinatorapi.Client, name string, value int) error {
	key := fmt.Sprintf("%s=%d", name, value)
	_, err := coordinatorapi.Call(ctx, client,
		func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*coordinatorv1.Policy, error) {
			return api.SetPolicy(ctx, &coordinatorv1.SetPolicyRequest{
				Key: key, Policy: &coordinatorv1.Policy{Name: name, Spec: fmt.Append(nil, value)},
			}, o...)
		})
	return err
}

// get reads the numbers of all policies.
func get(ctx context.Context, client *coordinatorapi.Client) (map[string]int, error) {
	list, err := coordinatorapi.Call(ctx, client,
		func(ctx context.Context, api coordinatorapi.Member,
			o ...coordinatorapi.CallOption) (*coordinatorv1.ListPoliciesResponse, error) {
			return api.ListPolicies(ctx, &coordinatorv1.ListPoliciesRequest{}, o...)
		})
	values := map[string]int{}
	for _, p := range list.GetPolicies() {
		var n int
		if _, err := fmt.Sscan(string(p.GetSpec()), &n); err != nil {
			return nil, fmt.Errorf("policy %s is %q: %w", p.GetName(), p.GetSpec(), err)
		}
		values[p.GetName()] = n
	}
	return values, err
}
