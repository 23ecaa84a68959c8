package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// objects compares the S3 gateway with librados on the same data.
func (b *bench) objects(ctx context.Context) error {
	access, err := s3.Load(b.dir)
	if err != nil {
		return err
	}
	store, err := s3.Open(access)
	if err != nil {
		return err
	}
	defer store.Close()
	user, err := store.CreateUser(ctx, "bench", "")
	if err != nil {
		return err
	}
	if _, err := store.CreateBucket(ctx, "bench", "bench", false); err != nil {
		return err
	}
	for _, each := range []struct {
		size  storage.Bytes
		count int
	}{{4 * storage.KiB, 8 * b.volumes}, {64 * storage.MiB, max(16, b.volumes/3)}} {
		some := *b
		some.volumes = each.count
		data := bytes.Repeat([]byte("Holdfast"), int(each.size)/8)
		sum := sha256.Sum256(data)
		g := gateway{
			endpoint: store.Endpoint(), key: user.Keys[0], data: data, sum: sum, http: &http.Client{
				Transport: &http.Transport{MaxIdleConnsPerHost: 16},
			},
		}
		part := "s3-" + strings.ReplaceAll(each.size.String(), " ", "")
		settled := func() side { s := g.side(); s.settle = b.collect; return s }
		if err := some.compareAll(ctx, part, []int{1, 16}, settled, func() side { return b.library.objects(data) }); err != nil {
			return err
		}
	}
	return store.DeleteBucket(ctx, "bench", true)
}

// collect runs the gateway's garbage collection to free space, because the cluster is small.
func (b *bench) collect(ctx context.Context) error {
	_, err := b.runner.Run(ctx, command.Cmd{
		Name: "radosgw-admin", Args: []string{"--conf", filepath.Join(b.dir, "ceph.conf"), "gc", "process", "--include-all"},
	})
	return err
}

// gateway is a minimal S3 client that only signs and sends requests.
type gateway struct {
	endpoint string
	key      s3.Key
	data     []byte
	sum      [sha256.Size]byte
	http     *http.Client
}

func (g gateway) side() side {
	return side{settle: nothing, calls: []call{
		{"put", func(ctx context.Context, name string) error { return g.do(ctx, http.MethodPut, name) }},
		{"get", func(ctx context.Context, name string) error { return g.do(ctx, http.MethodGet, name) }},
		{"delete", func(ctx context.Context, name string) error { return g.do(ctx, http.MethodDelete, name) }},
	}}
}

func (g gateway) do(ctx context.Context, method, name string) error {
	body, sum := g.data, g.sum
	if method != http.MethodPut {
		body, sum = nil, sha256.Sum256(nil)
	}
	request, err := http.NewRequestWithContext(ctx, method, g.endpoint+"/bench/"+name, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if err := g.key.Sign(request, sum); err != nil {
		return err
	}
	response, err := g.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	n, err := io.Copy(io.Discard, response.Body)
	if err == nil && (response.StatusCode >= http.StatusMultipleChoices || method == http.MethodGet && n != int64(len(g.data))) {
		err = fmt.Errorf("%s %s: %s, %d bytes", method, name, response.Status, n)
	}
	return err
}

// The gateway splits objects into pieces whose size in bytes is the `chunk` constant, and transfers several pieces of an object
// concurrently.
const (
	chunk = 4 << 20
	wide  = 4
)

// objects returns the librados side, which stores the same chunks in the RBD pool.
func (l *library) objects(data []byte) side {
	each := func(name string, do func(name string, offset, end int) error) error {
		var group errgroup.Group
		group.SetLimit(wide)
		for offset := 0; offset < len(data); offset += chunk {
			group.Go(func() error { return do(fmt.Sprint(name, ".", offset), offset, min(offset+chunk, len(data))) })
		}
		return group.Wait()
	}
	buffers := sync.Pool{New: func() any { b := make([]byte, chunk); return &b }}
	return side{settle: nothing, calls: []call{
		{"put", func(_ context.Context, name string) error {
			return each(name, func(name string, from, to int) error { return l.pool.WriteFull(name, data[from:to]) })
		}},
		{"get", func(_ context.Context, name string) error {
			return each(name, func(name string, from, to int) error {
				b, _ := buffers.Get().(*[]byte)
				defer buffers.Put(b)
				n, err := l.pool.Read(name, *b, 0)
				if err == nil && n != to-from {
					err = fmt.Errorf("%s has %d bytes", name, n)
				}
				return err
			})
		}},
		{"delete", func(_ context.Context, name string) error {
			return each(name, func(name string, _, _ int) error { return l.pool.Delete(name) })
		}},
	}}
}
