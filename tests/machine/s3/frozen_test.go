package s3

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

const dataPool = "default.rgw.buckets.data"

// stall is how long writes are blocked: Ceph's default time to notice a dead OSD.
const stall = 20 * time.Second

func withoutRetries(o *s3.Options) { o.RetryMaxAttempts = 1 }

// TestACopyKeepsItsDataWhileAnOSDIsFrozen copies an object while an OSD hangs. It guards against the following failure. A gateway that
// gives up on writing the copy drops the copy's reference to the shared data, although the write still succeeds later. The copy then loses
// its data when the source is deleted.
func TestACopyKeepsItsDataWhileAnOSDIsFrozen(t *testing.T) {
	if os.Getenv("HOLDFAST_TEST_LONG") == "" {
		t.Skip("it needs a cluster of its own: `make test-long` runs it")
	}
	b := newBed(t, "--osds", "4", "--s3")
	b.user = b.newUser(t, "photos")
	c, bucket := b.user.client(), b.bucket(t, "frozen")
	content := strings.Repeat("x", 5<<20) // the object has a head, and one tail object that its copies share
	victim := -1
	for victim < 0 {
		put(t, c, bucket, "source", content)
		b.ceph(t, "radosgw-admin", "gc", "process", "--include-all")
		if victim = b.osdWithoutSource(t); victim < 0 {
			_, err := c.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: bucket, Key: aws.String("source")})
			must(t, err)
		}
	}
	b.ceph(t, "ceph", "osd", "set", "nodown") // a single-machine cluster would mark the OSD down after 5 s
	failed := make([]error, 40)
	pid := b.pidOf(t, fmt.Sprint("osd.", victim))
	must(t, syscall.Kill(pid, syscall.SIGSTOP))
	var copies sync.WaitGroup
	for i := range failed {
		copies.Go(func() {
			in := &s3.CopyObjectInput{Bucket: bucket, Key: aws.String(fmt.Sprint("copy-", i)), CopySource: aws.String("frozen/source")}
			_, failed[i] = c.CopyObject(t.Context(), in, withoutRetries)
		})
	}
	time.Sleep(stall)
	must(t, syscall.Kill(pid, syscall.SIGCONT))
	copies.Wait()

	unconfirmed := []string{}
	for i, err := range failed {
		key := fmt.Sprint("copy-", i)
		if err != nil {
			unconfirmed = append(unconfirmed, key)
			continue
		}
		if get(t, c, bucket, key, "") != content {
			t.Errorf("%s has another content", key)
		}
		_, err = c.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: bucket, Key: &key})
		must(t, err)
	}
	_, err := c.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: bucket, Key: aws.String("source")})
	must(t, err)
	b.ceph(t, "radosgw-admin", "gc", "process", "--include-all")
	for _, key := range unconfirmed {
		if _, err := c.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: bucket, Key: &key}); err != nil {
			continue
		}
		_, err := c.GetObject(t.Context(), &s3.GetObjectInput{Bucket: bucket, Key: &key, Range: aws.String("bytes=-1")}, withoutRetries)
		if err != nil {
			t.Errorf("%s exists and has lost its data: %v", key, err)
		}
	}
	if len(unconfirmed) > 0 {
		t.Errorf("the gateway gave up on %d of %d copies", len(unconfirmed), len(failed))
	}
}

// osdWithoutSource returns an OSD that neither stores the tail of the pool's only S3 object nor serves that object's head. It returns -1 if
// there is no such OSD.
func (b *bed) osdWithoutSource(t *testing.T) int {
	t.Helper()
	var needed []int
	for _, name := range strings.Fields(b.ceph(t, "rados", "--pool", dataPool, "ls")) {
		var place struct{ Acting []int }
		must(t, jsonInto(b.ceph(t, "ceph", "osd", "map", dataPool, name, "--format=json"), &place))
		if !strings.Contains(name, "shadow") {
			place.Acting = place.Acting[:1]
		}
		needed = append(needed, place.Acting...)
	}
	return slices.IndexFunc([]int{0, 1, 2, 3}, func(id int) bool { return !slices.Contains(needed, id) })
}

func (b *bed) pidOf(t *testing.T, daemon string) int {
	t.Helper()
	var status struct {
		Daemons []struct {
			Name string
			PID  int
		}
	}
	must(t, jsonInto(b.must(t, "status", "-o", "json"), &status))
	for _, d := range status.Daemons {
		if d.Name == daemon && d.PID > 0 {
			return d.PID
		}
	}
	t.Fatalf("%s does not run", daemon)
	return 0
}
