package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
)

// monitorAddress is the address that the operator sees for the monitor's pod. The coordinator is reachable at this address, but the monitor
// listens on its own ports.
const (
	monitorAddress  = "127.77.0.1"
	coordinatorPort = 7480
)

// cephCluster is a cluster from `holdfast up` that the operator treats as its own.
type cephCluster struct {
	fsid, monitor string
	to            ceph.Endpoint
	as            ceph.Credentials
	ca            pki.Pair
	forward       net.Listener
	forwarding    sync.WaitGroup
}

// entry returns the endpoint and administrator credentials of the cluster in a data directory.
func entry(dir string) (ceph.Endpoint, ceph.Credentials, error) {
	clusters, err := clustermap.Open(filepath.Join(dir, "csi", "config.json"), "")
	if err != nil {
		return ceph.Endpoint{}, ceph.Credentials{}, err
	}
	list, err := clusters.Clusters()
	if err != nil {
		return ceph.Endpoint{}, ceph.Credentials{}, err
	}
	keyring, err := os.ReadFile(config.Paths{Dir: dir}.Keyring(config.Admin))
	if err != nil {
		return ceph.Endpoint{}, ceph.Credentials{}, err
	}
	key, err := config.ParseKeyring(keyring, config.Admin)
	return list[0].Endpoint(), ceph.Credentials{User: "admin", Key: key}, err
}

func openCeph(ctx context.Context, dir string) (c *cephCluster, err error) {
	c = &cephCluster{}
	if c.to, c.as, err = entry(dir); err != nil {
		return nil, err
	}
	dialer := native.NewDialer()
	defer dialer.Close()
	connection, err := dialer.Dial(ctx, c.to, c.as)
	if err != nil {
		return nil, err
	}
	if c.fsid, err = connection.FSID(ctx); err != nil {
		return nil, err
	}
	// No agent reports disks in this benchmark, and the operator would otherwise wait for one.
	if _, err := connection.Mon(ctx, map[string]any{"prefix": "config-key set", "key": osd.LeftPrefix + nodeName, "val": "[]"},
		nil); err != nil {
		return nil, err
	}
	c.monitor = "a"
	if c.ca, err = pki.ReadCA(filepath.Join(dir, "coordinator", "ca")); err != nil {
		return nil, err
	}
	addresses, err := coordinatorapi.Endpoints(filepath.Join(dir, "coordinator", "admin"))
	if err != nil {
		return nil, err
	}
	c.forward, err = (&net.ListenConfig{}).Listen(ctx, "tcp", net.JoinHostPort(monitorAddress, strconv.Itoa(coordinatorPort)))
	if err != nil {
		return nil, fmt.Errorf("stand for the coordinator beside the monitor: %w", err)
	}
	c.forwarding.Go(func() { c.pass(ctx, addresses[0]) })
	return c, nil
}

// pass forwards connections to the cluster's coordinator.
func (c *cephCluster) pass(ctx context.Context, to string) {
	for {
		from, err := c.forward.Accept()
		if err != nil {
			return
		}
		c.forwarding.Go(func() {
			defer from.Close()
			existing, err := (&net.Dialer{}).DialContext(ctx, "tcp", to)
			if err != nil {
				return
			}
			c.forwarding.Go(func() {
				_, _ = io.Copy(from, existing)
				_ = from.Close()
			})
			_, _ = io.Copy(existing, from)
			_ = existing.Close()
		})
	}
}

func (c *cephCluster) close() {
	_ = c.forward.Close()
	c.forwarding.Wait()
}

// keyring returns the cluster's administrator key, and dummy keys for daemons that will not run.
func (c *cephCluster) keyring() ([]byte, error) {
	entities := append(config.Entities([]config.Ref{{Kind: config.Mgr, ID: "a"}, {Kind: config.Mgr, ID: "b"}}),
		config.Entity{Name: config.Agent}, config.Entity{Name: config.Coordinator})
	for i := range entities {
		key, err := config.NewKey(rand.Reader, time.Now(), entities[i].KeyType(config.Version{}))
		if err != nil {
			return nil, err
		}
		entities[i].Key = key
		if entities[i].Name == config.Admin {
			entities[i].Key = c.as.Key
		}
	}
	return config.EncodeKeyring(entities...), nil
}
