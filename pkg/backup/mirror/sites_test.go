package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/time/rate"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/controller"
	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/rbd"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/volumes"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testSite is a cluster with the real CSI controller on a fake Ceph, which can be killed before any of its writes. It has one node, and
// the volume "data". tests/machine has the real mounts and links.
type testSite struct {
	Controller
	Site

	t       *testing.T
	fake    *cephtest.Fake
	server  *controller.Server
	service *Service
	other   *testSite
	// writesLeft kills the site when it falls below zero.
	writesLeft atomic.Int64
	isMounted  atomic.Bool
}

const (
	testVolume = "data"
	immortal   = 1 << 40
)

var errKilled = errors.New("the site was killed")

// newSites returns a primary that is in use, and a standby with its first copy. They need a synctest bubble.
func newSites(t *testing.T, onKubernetes bool) (a, b *testSite) {
	t.Helper()
	a, b = newSite(t, "a", onKubernetes), newSite(t, "b", false)
	a.other, b.other = b, a
	for _, s := range []*testSite{a, b} {
		_, err := update(t.Context(), newStore(s.fake.Connect(), ""), indexObject, func(i *index) error {
			i.Peers = []peerState{s.service.links.peers["other"].peerState}
			return nil
		})
		must(t, err)
	}
	must(t, a.CreateCopy(t.Context(), "", csiclient.Request{Name: testVolume, Driver: storage.RBD, Bytes: storage.MiB, Block: true}))
	must(t, a.mount(t.Context()))
	a.write("first")
	_, err := a.service.Commands().Protect(t.Context(), mirrorapi.VolumeRequest{Volume: testVolume, Peer: "other"})
	must(t, err)
	a.pass()
	return a, b
}

func newSite(t *testing.T, name string, onKubernetes bool) *testSite {
	t.Helper()
	s, log := &testSite{t: t, fake: cephtest.NewFake()}, slog.New(slog.DiscardHandler)
	s.writesLeft.Store(immortal)
	s.fake.Hook(func(op string) error {
		isRead := func(verb string) bool { return strings.Contains(op, verb) }
		if slices.ContainsFunc([]string{"Read", "Pools", "Info", "Size", "Diff", "Watchers", "Images.Open", "Snapshots", "HasLock"}, isRead) {
			return s.step(0)
		}
		return s.step(1)
	})
	s.server = controller.New(controller.Config{
		Backend: &rbd.Backend{}, Dialer: s.fake.Dialer(), Clusters: oneCluster(name), Owner: name, Log: log, Now: time.Now,
	})
	t.Cleanup(s.server.Close)
	config := OnMachine("", Config{
		Site: s, FSID: name, Machine: name, Ready: func() bool { return true }, Now: time.Now, Log: log,
		Connect:  func(context.Context) (ceph.Cluster, error) { return withoutKeys{s.fake.Connect()}, nil },
		Schedule: func(storage.Driver, string) retention.Rule { return retention.Rule{} },
		Command:  func(words ...string) string { return strings.Join(words, " ") },
	})
	config.Open = func(context.Context) (Controller, error) { return s, nil }
	if onKubernetes {
		config.Site, config.Pods, config.IsKubernetes = nil, testPods{s}, true
	}
	s.service = New(config)
	s.service.links.peers["other"] = &peerLink{
		peerState: peerState{Name: "other", Machine: name, Link: "link", Space: storage.GiB, Keep: DefaultKeep(), AcceptsVolumes: true},
		client:    &http.Client{Transport: s}, limiter: rate.NewLimiter(rate.Inf, burst),
	}
	return s
}

func (s *testSite) step(writes int64) error {
	if s.writesLeft.Add(-writes) < 0 {
		return errKilled
	}
	return nil
}

// RoundTrip calls the other site. The death of either one loses the response.
func (s *testSite) RoundTrip(request *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	if s.step(0) == nil {
		s.other.service.handlerFor(peerState{Name: "other", Link: "link"}).ServeHTTP(response, request)
	}
	if err := errors.Join(s.step(0), s.other.step(0)); err != nil {
		return nil, err
	}
	return response.Result(), nil
}

func (s *testSite) pass() {
	var jobs sync.WaitGroup
	s.service.pass(s.t.Context(), &jobs)
	jobs.Wait()
}

func (s *testSite) volume() *volumes.Volume {
	s.t.Helper()
	v, err := volumes.Cluster{Ceph: s.fake.Connect()}.Volume(s.t.Context(), storage.RBD, testVolume)
	must(s.t, err)
	return v
}

func (s *testSite) state() mirror {
	s.t.Helper()
	v, err := newStore(s.fake.Connect(), "").view(s.t.Context())
	must(s.t, err)
	return v.mirrors[0]
}

func (s *testSite) open(snapshot string) ceph.OpenImage {
	s.t.Helper()
	image, err := s.fake.Connect().Images("rbd", "").Open(s.t.Context(), s.volume().BackendName(), snapshot)
	must(s.t, err)
	return image
}

func (s *testSite) write(text string) {
	s.t.Helper()
	must(s.t, s.open("").WriteAt(s.t.Context(), fmt.Appendf(nil, "%-8s", text), 0))
}

func (s *testSite) wantContent(snapshot, want string) {
	s.t.Helper()
	got := make([]byte, 8)
	must(s.t, s.open(snapshot).ReadAt(s.t.Context(), got, 0))
	if strings.TrimSpace(string(got)) != want {
		s.t.Fatalf("site %s has %q, want %q", s.service.FSID, got, want)
	}
}

func (s *testSite) id(ctx context.Context) (string, error) {
	r, err := volumes.Cluster{Ceph: s.fake.Connect()}.Record(ctx, storage.RBD, record.KindVolume, testVolume)
	if err != nil {
		return "", err
	}
	return r.Handle(storage.ClusterID(s.service.FSID)).String(), nil
}

func (s *testSite) mount(ctx context.Context) error {
	id, err := s.id(ctx)
	if err == nil {
		raw := (&csiclient.Request{Driver: storage.RBD, Block: true}).ForCSI(nil, nil).GetVolumeCapabilities()[0]
		request := &csi.ControllerPublishVolumeRequest{VolumeId: id, NodeId: "hf1:n", VolumeCapability: raw}
		_, err = s.server.ControllerPublishVolume(ctx, request)
	}
	if err == nil {
		s.isMounted.Store(true)
	}
	return err
}

func (s *testSite) unpublish(ctx context.Context) error {
	id, err := s.id(ctx)
	if err == nil {
		_, err = s.server.ControllerUnpublishVolume(ctx, &csi.ControllerUnpublishVolumeRequest{VolumeId: id})
	}
	return err
}

func (*testSite) Close() {}

func (s *testSite) CreateCopy(ctx context.Context, _ string, r csiclient.Request) error {
	_, err := s.server.CreateVolume(ctx, r.ForCSI(map[string]string{"clusterID": s.service.FSID, "pool": "rbd"}, nil))
	return err
}

func (s *testSite) SnapshotWith(ctx context.Context, v csiclient.Volume, name string, with map[string]string) (csiclient.Snapshot, error) {
	_, err := s.server.CreateSnapshot(ctx, &csi.CreateSnapshotRequest{Name: name, SourceVolumeId: v.ID, Parameters: with})
	return csiclient.Snapshot{}, err
}

func (s *testSite) DeleteSnapshot(ctx context.Context, snapshot csiclient.Snapshot) error {
	_, err := s.server.DeleteSnapshot(ctx, &csi.DeleteSnapshotRequest{SnapshotId: snapshot.ID})
	return err
}

func (*testSite) Describe(context.Context, csiclient.Volume) (mirrorapi.Settings, error) {
	return mirrorapi.Settings{}, nil
}

func (s *testSite) Mounts(csiclient.Volume) []mirrorapi.Mount {
	if s.isMounted.Load() {
		return []mirrorapi.Mount{{Machine: s.service.Machine, Path: "/mnt/data"}}
	}
	return nil
}

func (s *testSite) Unmount(ctx context.Context, _ csiclient.Volume, _ bool) error {
	if err := s.step(1); err != nil {
		return err
	}
	s.isMounted.Store(false)
	return s.unpublish(ctx)
}

func (s *testSite) Unshare(context.Context, csiclient.Volume) error { return s.step(1) }

func (s *testSite) Apply(ctx context.Context, a Application) (mirrorapi.Effects, error) {
	if a.DryRun || len(a.Mounts) == 0 {
		return mirrorapi.Effects{}, nil
	}
	return mirrorapi.Effects{}, s.mount(ctx)
}

// testPods run while isMounted is set.
type testPods struct{ site *testSite }

func (p testPods) Fence(ctx context.Context, _ *record.Record) error { return p.site.unpublish(ctx) }

func (p testPods) HaveStopped(context.Context, *record.Record) (bool, error) {
	return !p.site.isMounted.Load(), nil
}

// withoutKeys has monitors whose key-value store is empty.
type withoutKeys struct{ ceph.Cluster }

func (c withoutKeys) Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	if cmd["prefix"] == "config-key dump" {
		return []byte("{}"), nil
	}
	return c.Cluster.Mon(ctx, cmd, input)
}

type oneCluster storage.ClusterID

func (c oneCluster) Clusters() ([]clustermap.Cluster, error) {
	return clustermap.Parse([]byte(`[{"clusterID":"` + c + `","monitors":["127.0.0.1:1"]}]`))
}

func (c oneCluster) Cluster(storage.ClusterID) (clustermap.Cluster, error) {
	all, err := c.Clusters()
	if err != nil {
		return clustermap.Cluster{}, fault.As(fault.Invalid, err)
	}
	return all[0], nil
}

func (oneCluster) Credentials(storage.ClusterID) (ceph.Credentials, error) {
	return ceph.Credentials{}, nil
}
