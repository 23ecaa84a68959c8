package kernel_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/kernel"
)

// podNode is a guest that runs a node's containers from the pod specs that the operator generates. The monitor, manager and coordinator run
// on the host.
type podNode struct {
	*bench
	network  *kernel.Network
	objects  pods.Cluster
	monitors []daemon.Monitor
	files    map[string]map[string][]byte // ConfigMaps and Secrets, by name
}

const (
	podHost  = "10.99.0.1"
	podGuest = "10.99.0.2"
	podName  = "n1" // of the node
)

// newPodNode creates a cluster without OSDs.
func newPodNode(t *testing.T, ctx context.Context) *podNode {
	t.Helper()
	b := newBench(t)
	n := &podNode{
		bench: b, objects: pods.Cluster{
			Namespace: "holdfast-system", Name: "ceph", FSID: runner.FreshUUID(), HostDir: filepath.Join(b.dir, "n"),
		},
		monitors: []daemon.Monitor{{ID: "a", Address: podHost, Node: "host"}},
	}
	n.programsFor(ctx)
	var err error
	if n.network, err = kernel.NewNetwork(ctx, filepath.Base(b.dir), podHost+"/24"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.network.Close(); err != nil {
			t.Error(err)
		}
	})
	b.machine.Network, b.machine.Address = n.network, podGuest+"/24"
	cluster := daemon.Cluster{FSID: n.objects.FSID, Monitors: n.monitors, HostDir: n.objects.HostDir}
	where, err := n.objects.Map(cluster)
	if err != nil {
		t.Fatal(err)
	}
	n.files = map[string]map[string][]byte{where.Name: {}}
	for name, text := range where.Data {
		n.files[where.Name][name] = []byte(text)
	}
	keyring := n.keys(ctx)
	n.write(filepath.Join(b.dir, "cluster.json"), n.files[where.Name][daemon.ClusterFile])
	n.write(filepath.Join(b.dir, "keyring"), keyring)
	n.write(filepath.Join(b.dir, "client.conf"), []byte("[global]\nmon host = "+podHost+"\nkeyring = "+filepath.Join(b.dir, "keyring")+"\n"))
	for _, name := range []string{"mon.a", "mgr.a"} {
		n.daemon(name, "ceph", name, "--address", podHost, "--node", "host", "--dir", filepath.Join(b.dir, name), "--cluster",
			filepath.Join(b.dir, "cluster.json"), "--keyring", filepath.Join(b.dir, "keyring"))
	}
	n.coordinate(cluster, keyring)
	return n
}

// keys creates a cluster's keys and the agents' Secret. It returns the keyring of all entities.
func (n *podNode) keys(ctx context.Context) []byte {
	n.t.Helper()
	version, err := config.Installed(ctx, command.System{})
	if err != nil {
		n.t.Fatal(err)
	}
	entities := append(config.Entities([]config.Ref{{Kind: config.Mgr, ID: "a"}}), config.Entity{
		Name: config.Coordinator, Caps: config.CoordinatorCaps(),
	}, config.Entity{Name: config.Agent, Caps: config.AgentCaps()})
	for i := range entities {
		if entities[i].Key, err = config.NewKey(rand.Reader, time.Now(), entities[i].KeyType(version)); err != nil {
			n.t.Fatal(err)
		}
	}
	agent := n.objects.AgentKeyring(config.EncodeKeyring(entities[len(entities)-1]))
	n.files[agent.Name] = agent.Data
	return config.EncodeKeyring(entities...)
}

// coordinate starts the coordinator and issues certificates for it, the agent and an administrator.
func (n *podNode) coordinate(cluster daemon.Cluster, keyring []byte) {
	n.t.Helper()
	ca, err := pki.NewCA(cluster.FSID, time.Now())
	if err != nil {
		n.t.Fatal(err)
	}
	addresses := pods.CoordinatorAddresses(n.monitors)
	for _, identity := range []pki.Identity{
		{Role: pki.Coordinator, Name: "a"}, {Role: pki.Agent, Name: podName}, {Role: pki.Admin, Name: "kubernetes"},
	} {
		pair, err := ca.Issue(identity, time.Now(), pki.Life)
		if err != nil {
			n.t.Fatal(err)
		}
		files := pki.Files(ca.Cert, pair)
		files[coordinatorapi.EndpointsFile] = coordinatorapi.EncodeEndpoints(addresses)
		n.files[n.objects.Certificate(identity).Name] = files
		for name, data := range files {
			n.write(filepath.Join(n.dir, string(identity.Role), name), data)
		}
	}
	key, err := config.ParseKeyring(keyring, config.Coordinator)
	if err != nil {
		n.t.Fatal(err)
	}
	dir := filepath.Join(n.dir, string(pki.Coordinator))
	n.write(filepath.Join(dir, pods.CephKeyFile), []byte(key.Reveal()))
	n.daemon("coordinator", "coordinator", "--dir", filepath.Join(dir, "log"), "--certs", dir, "--address", addresses[0], "--members",
		"a="+addresses[0],
		"--ceph-monitors", strings.Join(cluster.Endpoints(), ","), "--ceph-key-file", filepath.Join(dir, pods.CephKeyFile))
}

// daemon runs a role of holdfastd on the host until the test ends.
func (n *podNode) daemon(name string, args ...string) {
	n.t.Helper()
	log, err := os.Create(filepath.Join(n.dir, name+".log"))
	if err != nil {
		n.t.Fatal(err)
	}
	cmd := n.network.Command(context.WithoutCancel(n.t.Context()), realceph.Binary(n.t, "holdfastd"), args...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		_ = log.Close()
	})
}

func (n *podNode) write(path string, data []byte) {
	n.t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, 0o600)); err != nil {
		n.t.Fatal(err)
	}
}

// ceph runs Ceph commands on the host, one per line. If into is not nil, it decodes the last response.
func (n *podNode) ceph(ctx context.Context, into any, commands ...string) {
	n.t.Helper()
	cmd := n.network.Command(ctx, "ceph", "--conf", filepath.Join(n.dir, "client.conf"), "--format", "json")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	out, err := cmd.CombinedOutput()
	if err == nil && into != nil {
		err = json.Unmarshal(out[max(0, bytes.LastIndexByte(bytes.TrimSpace(out), '\n')):], into)
	}
	if err != nil || bytes.Contains(out, []byte("Error")) {
		n.t.Fatalf("%s: %v\n%s", commands, err, out)
	}
}

// agent returns the spec of the agent's pod, configured to use the guest's disks.
func (n *podNode) agent(match string, encrypt bool, devices ...string) corev1.PodSpec {
	c := n.objects
	c.Encrypt = encrypt
	return c.Agent(podName, pods.Selection{Matches: []string{match}}, devices).Spec.Template.Spec
}

func (n *podNode) osd(id int) corev1.PodSpec { return n.objects.OSD(id, podName).Spec.Template.Spec }

// containerTools is a shell script fragment that runs containers in a guest. A container has a root directory with this machine's programs,
// and its own mount namespace and control group. It also has its own PID namespace, unless its pod uses the node's PID namespace.
const containerTools = `
mount -t cgroup2 none /sys/fs/cgroup
image() {
  mkdir -p "$1"
  mount -t tmpfs none "$1"
  cd "$1"
  mkdir -p usr .etc etc proc sys dev run tmp var/tmp programs
  cp -d /bin /sbin /lib* .
  mount --bind /usr usr
  mount --bind /etc .etc
  ln -s -t etc $(ls .etc | grep -v -x holdfast | sed 's,^,/.etc/,')
  mount --rbind /sys sys
  for program in holdfast holdfastd; do touch programs/$program; mount --bind "$DIR/$program" programs/$program; done
}
export -f image
contain() { # NAME FLAGS SCRIPT: the script becomes the first process, whose PID is then in /run/NAME. FLAGS are for unshare(1)
  mkdir -p "/sys/fs/cgroup/$1"
  unshare --mount $2 /bin/bash -euc "echo 0 > /sys/fs/cgroup/$1/cgroup.procs; $3" >> "$DIR/$1.log" 2>&1 &
  started=$!
  if [ -n "$2" ]; then until started=$(pgrep -P $!); do sleep 0.1; done; fi
  echo "$started" > "/run/$1"
}
stop() { # as kubelet does: the first process is asked to end, and then all others are killed
  kill "$(cat "/run/$1")"
  while kill -0 "$(cat "/run/$1")" 2> /dev/null; do sleep 0.1; done
  echo 1 > "/sys/fs/cgroup/$1/cgroup.kill"
  while grep -q 'populated 1' "/sys/fs/cgroup/$1/cgroup.events"; do sleep 0.1; done
}
`

// container returns two shell functions. The first, named by the `start` argument, starts a pod's container. The second, in_NAME, runs a
// program in that container.
func (n *podNode) container(start, name string, spec corev1.PodSpec) string {
	n.t.Helper()
	c := spec.Containers[0]
	env := []string{"PATH=/programs:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root"}
	var vars []string
	for _, e := range c.Env {
		if e.ValueFrom != nil && e.ValueFrom.ResourceFieldRef != nil { // without a limit, kubelet gives the node's memory
			e.Value = strconv.Itoa(n.machine.Memory << 20)
		} else if e.ValueFrom != nil {
			e.Value = map[string]string{"status.podIP": podGuest, "spec.nodeName": podName, "metadata.name": name}[e.ValueFrom.FieldRef.FieldPath]
		}
		env, vars = append(env, e.Name+"="+e.Value), append(vars, "$("+e.Name+")", e.Value)
	}
	argv := slices.Concat(c.Command, c.Args)
	for i := range argv {
		argv[i] = strings.NewReplacer(vars...).Replace(argv[i])
	}
	root := "/run/root/" + name
	steps, own := "image "+root, "--pid --fork --kill-child"
	if spec.HostPID {
		own = ""
		steps += "; mount --rbind /proc proc"
	} else {
		steps += "; mount -t proc proc proc"
	}
	for _, m := range c.VolumeMounts {
		i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })
		from := n.source(spec.Volumes[i])
		steps += fmt.Sprintf("; mkdir -p '%[1]s' '.%[2]s'; mount --rbind '%[1]s' '.%[2]s'", from, m.MountPath)
		if m.ReadOnly {
			steps += fmt.Sprintf("; mount -o remount,bind,ro '.%s'", m.MountPath)
		}
	}
	environment := "env -i '" + strings.Join(env, "' '") + "'"
	steps += "; exec chroot . " + environment + " '" + strings.Join(argv, "' '") + "'"
	return fmt.Sprintf("%s() { contain %s '%s' %q; }\nin_%s() { nsenter --target \"$(cat /run/%s)\" --mount --root --wd=/ %s \"$@\"; }\n",
		start, name, own, steps, name, name, environment)
}

// source returns the guest's directory for a volume. Files of ConfigMaps and Secrets are written there.
func (n *podNode) source(v corev1.Volume) string {
	n.t.Helper()
	if v.HostPath != nil {
		return v.HostPath.Path
	}
	dir := filepath.Join(n.dir, "volumes", v.Name)
	take := func(object string, items []corev1.KeyToPath) {
		for _, item := range items {
			n.write(filepath.Join(dir, item.Path), n.files[object][item.Key])
		}
	}
	if v.Secret != nil {
		for name, data := range n.files[v.Secret.SecretName] {
			n.write(filepath.Join(dir, name), data)
		}
		return dir
	}
	for _, s := range v.Projected.Sources {
		if s.ConfigMap != nil {
			take(s.ConfigMap.Name, s.ConfigMap.Items)
		}
		if s.Secret != nil {
			take(s.Secret.Name, s.Secret.Items)
		}
	}
	return dir
}
