package native_test

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/ceph/go-ceph/rados"
	"github.com/ceph/go-ceph/rbd"

	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
)

// outside uses go-ceph and Ceph's own tools for the operations that the conformance suite needs beyond the interface.
type outside struct{ cluster realceph.Cluster }

func (o outside) Namespace(t *testing.T, pool string) string {
	name := "conformance-" + strings.ToLower(rand.Text())
	o.cluster.Tool(t, "rbd", "namespace", "create", pool+"/"+name)
	t.Cleanup(func() { o.cluster.Tool(t, "rbd", "namespace", "remove", pool+"/"+name) })
	return name
}

func (o outside) Group(t *testing.T, pool, image string) (leave func()) {
	t.Helper()
	group := pool + "/" + image + "-group"
	o.cluster.Tool(t, "rbd", "group", "create", group)
	o.cluster.Tool(t, "rbd", "group", "image", "add", group, pool+"/"+image)
	return func() { o.cluster.Tool(t, "rbd", "group", "rm", group) }
}

// HalfRename copies the object that maps the name to the image, which is librbd's first step in a rename.
func (o outside) HalfRename(t *testing.T, pool, image, to string) {
	t.Helper()
	o.cluster.Tool(t, "rados", "-p", pool, "cp", "rbd_id."+image, "rbd_id."+to)
}

// opened opens an image read-only and passes its ID to the callback, which changes the image without going through librbd.
func (o outside) opened(t *testing.T, pool, name string, do func(ioctx *rados.IOContext, image *rbd.Image, id string)) {
	t.Helper()
	conn := o.connect(t)
	defer conn.Shutdown()
	ioctx, err := conn.OpenIOContext(pool)
	fatal(t, err)
	defer ioctx.Destroy()
	image, err := rbd.OpenImageReadOnly(ioctx, name, rbd.NoSnapshot)
	fatal(t, err)
	id, err := image.GetId()
	fatal(t, err)
	do(ioctx, image, id)
	fatal(t, image.Close())
}

// Unlist removes both entries of the image from the pool's list.
func (o outside) Unlist(t *testing.T, pool, image string) {
	t.Helper()
	o.opened(t, pool, image, func(ioctx *rados.IOContext, _ *rbd.Image, id string) {
		fatal(t, ioctx.RmOmapKeys("rbd_directory", []string{"name_" + image, "id_" + id}))
	})
}

// HalfRemoveSnapshot moves the snapshot to the trash namespace, which is librbd's first step in a removal.
func (o outside) HalfRemoveSnapshot(t *testing.T, pool, image, snapshot string) {
	t.Helper()
	o.opened(t, pool, image, func(ioctx *rados.IOContext, opened *rbd.Image, id string) {
		number, err := opened.GetSnapID(snapshot)
		fatal(t, err)
		op := rados.CreateWriteOp()
		defer op.Release()
		op.Exec("rbd", "snapshot_trash_add", binary.LittleEndian.AppendUint64(nil, number))
		fatal(t, op.Operate(ioctx, "rbd_header."+id, rados.OperationNoFlag))
	})
}

func (o outside) connect(t *testing.T) *rados.Conn {
	t.Helper()
	as := o.cluster.Credentials
	conn, err := rados.NewConnWithUser(as.User)
	fatal(t, err)
	fatal(t, conn.SetConfigOption("mon_host", strings.Join(o.cluster.Entry.Monitors, ",")))
	fatal(t, conn.SetConfigOption("key", as.Key.Reveal()))
	fatal(t, conn.Connect())
	return conn
}

func (o outside) SetOmap(t *testing.T, pool, namespace, name string, pairs map[string]string) {
	t.Helper()
	conn := o.connect(t)
	defer conn.Shutdown()
	ioctx, err := conn.OpenIOContext(pool)
	fatal(t, err)
	defer ioctx.Destroy()
	ioctx.SetNamespace(namespace)
	values := map[string][]byte{}
	for key, value := range pairs {
		values[key] = []byte(value)
	}
	fatal(t, ioctx.SetOmap(name, values))
}

// device is an image opened on its own connection.
type device struct {
	conn  *rados.Conn
	ioctx *rados.IOContext
	image *rbd.Image
}

func (o outside) Open(t *testing.T, pool, namespace, image string) cephtest.Device {
	t.Helper()
	conn := o.connect(t)
	ioctx, err := conn.OpenIOContext(pool)
	fatal(t, err)
	ioctx.SetNamespace(namespace)
	opened, err := rbd.OpenImage(ioctx, image, rbd.NoSnapshot)
	fatal(t, err)
	return &device{conn, ioctx, opened}
}

func (d *device) Write(t *testing.T, offset, length uint64) {
	t.Helper()
	_, err := d.image.WriteAt(bytes.Repeat([]byte{1}, int(length)), int64(offset))
	fatal(t, err)
	fatal(t, d.image.Flush())
}

func (d *device) Discard(t *testing.T, offset, length uint64) {
	t.Helper()
	_, err := d.image.Discard(offset, length)
	fatal(t, err)
}

func (d *device) Close(t *testing.T) {
	t.Helper()
	fatal(t, d.image.Close())
	d.ioctx.Destroy()
	d.conn.Shutdown()
}

func fatal(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
