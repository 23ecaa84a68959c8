package s3

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// ceph runs one of Ceph's programs as the cluster's administrator.
func (b *bed) ceph(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), name, append([]string{"--conf", filepath.Join(b.dir, "ceph.conf")}, args...)...).
		CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// testKills repeatedly kills the gateway while objects are written. Every acknowledged write must survive.
func testKills(t *testing.T, b *bed) {
	c, bucket := b.user.client(), b.bucket(t, "killed")
	ctx, stop := context.WithCancel(t.Context())
	killed := make(chan int)
	go func() {
		n := 0
		defer func() { killed <- n }()
		for n < 3 {
			select {
			case <-ctx.Done():
				return
			case <-time.After(1500 * time.Millisecond):
			}
			if exec.CommandContext(ctx, "pkill", "-KILL", "-f", "radosgw .*"+b.dir+"/ceph.conf").Run() == nil {
				n++
			}
		}
	}()
	written, kills := map[string]string{}, 0
	for i := 0; kills == 0; i++ {
		key, body := fmt.Sprintf("object-%04d", i), strings.Repeat(fmt.Sprint(i, " "), 20000)
		if _, err := c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: &key, Body: strings.NewReader(body)}); err == nil {
			written[key] = body
		}
		select {
		case kills = <-killed:
		default:
		}
	}
	stop()
	eventually(t, "a gateway that answers", func() (bool, string) {
		_, err := c.ListBuckets(t.Context(), &s3.ListBucketsInput{})
		return err == nil, fmt.Sprint(err)
	})
	for key, body := range written {
		if got := get(t, c, bucket, key, ""); got != body {
			t.Errorf("%s lost its content: %d bytes of %d", key, len(got), len(body))
		}
	}
	t.Logf("%d objects were written while the gateway was killed %d times", len(written), kills)
	if len(written) < kills {
		t.Error("hardly anything was written")
	}
}

// testFull uses a quota to make the pool full. Writes wait for space, however long that takes, and reads continue meanwhile.
func testFull(t *testing.T, b *bed) {
	c, bucket := b.user.client(), b.bucket(t, "full")
	put(t, c, bucket, "before", "there")
	put(t, c, bucket, "filler", strings.Repeat("x", 1000))
	b.ceph(t, "ceph", "osd", "pool", "set-quota", "default.rgw.buckets.data", "max_bytes", "1000")
	eventually(t, "a full pool", func() (bool, string) {
		out := b.must(t, "status")
		return strings.Contains(out, "HF-POOL-FULL"), out
	})
	content := func(i int) string { return strings.Repeat("x", 1+5<<20/(1+i*i)) }
	written := make([]error, 100) // each blocked write occupies a thread of the gateway
	var writes sync.WaitGroup
	for i := range written {
		writes.Go(func() {
			in := &s3.PutObjectInput{Bucket: bucket, Key: aws.String(fmt.Sprint("more-", i)), Body: strings.NewReader(content(i))}
			_, written[i] = c.PutObject(t.Context(), in, withoutRetries)
		})
	}
	time.Sleep(stall)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if out, err := c.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: aws.String("before")}); err != nil {
		t.Errorf("reading from a full pool: %v", err)
	} else if got, err := io.ReadAll(out.Body); string(got) != "there" {
		t.Errorf("reading from a full pool: %q, %v", got, err)
	}
	b.ceph(t, "ceph", "osd", "pool", "set-quota", dataPool, "max_bytes", "0")
	writes.Wait()
	for i, err := range written {
		if err != nil {
			t.Fatalf("the gateway gave up on a write that could still land: %v", err)
		}
		if get(t, c, bucket, fmt.Sprint("more-", i), "") != content(i) {
			t.Errorf("object %d has another content", i)
		}
	}
}

// testReplaced checks how long the data of a replaced object is kept for downloads that are still running.
func testReplaced(t *testing.T, b *bed) {
	c, bucket := b.user.client(), b.bucket(t, "replaced")
	put(t, c, bucket, "film", strings.Repeat("x", 5<<20))
	before := time.Now()
	put(t, c, bucket, "film", "new")
	var garbage []struct{ Time string }
	eventually(t, "the old data in the list of garbage", func() (bool, string) {
		out := b.ceph(t, "radosgw-admin", "gc", "list", "--include-all")
		must(t, jsonInto(out, &garbage))
		return len(garbage) > 0, out
	})
	due, err := time.Parse("2006-01-02T15:04:05.999999-0700", garbage[0].Time)
	if err != nil || len(garbage) != 1 || due.Sub(before) < 30*time.Minute {
		t.Errorf("replaced at %v, removed at %v: %v", before, garbage, err)
	}
}

func testDelete(t *testing.T, b *bed) {
	out := b.refused(t, "--token ", "bucket", "delete", "large")
	_, token, _ := strings.Cut(out, "--token ")
	b.must(t, "bucket", "delete", "large", "--dry-run", "--token", strings.TrimSpace(token))
	b.refused(t, "does not match", "bucket", "delete", "names", "--token", strings.TrimSpace(token))
	b.must(t, "bucket", "delete", "large", "--token", strings.TrimSpace(token))
	b.refused(t, "there is no such bucket", "bucket", "show", "large")
	b.bucket(t, "empty")
	b.must(t, "bucket", "delete", "empty", "--dry-run")
	b.must(t, "bucket", "show", "empty")
	b.must(t, "bucket", "delete", "empty")
	eventually(t, "a status that reports garbage", func() (bool, string) {
		now := b.status(t)
		return now.Garbage > 0, fmt.Sprintf("%+v", now)
	})
	eventually(t, "an empty garbage list", func() (bool, string) {
		b.ceph(t, "radosgw-admin", "gc", "process", "--include-all") // skips the shards that the gateway is working on
		out := b.ceph(t, "radosgw-admin", "gc", "list", "--include-all")
		return strings.TrimSpace(out) == "[]", out
	})
	eventually(t, "a status that reports no garbage", func() (bool, string) {
		now := b.status(t)
		return now.Garbage == 0, fmt.Sprintf("%+v", now)
	})
}

// testGarbage waits for the gateway's own garbage collector, with the same settings that users get. With Ceph's defaults it would wait two
// hours.
func testGarbage(t *testing.T, b *bed) {
	if os.Getenv("HOLDFAST_TEST_LONG") == "" { // package tests/harness/tier cannot be used here: it is in another module
		t.Skip("it takes 35 minutes: `make test-long` runs it")
	}
	c, bucket := b.user.client(), b.bucket(t, "garbage")
	stored := func() []string {
		return strings.Split(b.ceph(t, "rados", "--pool", "default.rgw.buckets.data", "ls"), "\n")
	}
	before := stored()
	left := func() []string {
		return slices.DeleteFunc(stored(), func(name string) bool { return slices.Contains(before, name) })
	}
	put(t, c, bucket, "film", strings.Repeat("x", 12<<20))
	_, err := c.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: bucket, Key: aws.String("film")})
	must(t, err)
	eventually(t, "garbage in the pool and in the status", func() (bool, string) {
		out, names := b.must(t, "status"), left()
		return len(names) > 0 && strings.Contains(out, "awaiting garbage collection"), fmt.Sprint(out, names)
	})
	within(t, 50*time.Minute, "the end of the garbage", func() (bool, string) {
		if now := b.status(t); now.Garbage != 0 {
			return false, fmt.Sprintf("%+v", now)
		}
		names := left()
		return len(names) == 0, fmt.Sprint(names)
	})
}

// testTLS has the gateway listen on all addresses.
func testTLS(t *testing.T, b *bed) {
	before := b.status(t).URL
	_, port, _ := strings.Cut(strings.TrimPrefix(before, "http://"), ":")
	b.must(t, "up", "--s3-listen", "0.0.0.0:"+port)
	defer b.must(t, "up", "--s3-listen", "127.0.0.1:"+port)
	now := b.status(t)
	if !strings.HasPrefix(now.URL, "https://") || now.CA == "" {
		t.Fatalf("the status says %+v", now)
	}
	ca, err := os.ReadFile(now.CA)
	must(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	u := b.user
	u.Endpoint = now.URL
	trusting := func(o *s3.Options) {
		o.HTTPClient = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}}
	}
	if _, err := u.client().ListBuckets(t.Context(), &s3.ListBucketsInput{}, trusting); err != nil {
		t.Errorf("with the cluster's CA: %v", err)
	}
	if _, err := u.client().ListBuckets(t.Context(), &s3.ListBucketsInput{}, func(o *s3.Options) { o.RetryMaxAttempts = 1 }); err == nil {
		t.Error("a client without the cluster's CA trusts the gateway")
	}
	if _, err := b.user.client().ListBuckets(t.Context(), &s3.ListBucketsInput{}, func(o *s3.Options) { o.RetryMaxAttempts = 1 }); err == nil {
		t.Error("the gateway also speaks without TLS")
	}
	testClientLines(t, b)
}

// testOwnCertificate gives the gateway a certificate that no CA of this machine has issued.
func testOwnCertificate(t *testing.T, b *bed) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{"s3.example.org"}, NotBefore: time.Now().Add(-time.Hour),
		NotAfter: time.Now().Add(time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	must(t, err)
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	file := filepath.Join(t.TempDir(), "tls.pem")
	must(t, os.WriteFile(file, append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})...), 0o600))
	before := b.status(t).URL
	b.refused(t, "one PEM file", "up", "--s3-certificate", filepath.Join(b.dir, "ceph.conf"))
	b.must(t, "up", "--s3-certificate", file)
	if now := b.status(t).URL; !strings.HasPrefix(now, "https://s3.example.org:") {
		t.Errorf("the gateway is at %s", now)
	}
	b.must(t, "bucket", "list")
	b.must(t, "up", "--s3-certificate", "none")
	if now := b.status(t).URL; now != before {
		t.Errorf("the gateway was at %s, and is at %s", before, now)
	}
}

func testLife(t *testing.T, b *bed) {
	url := b.status(t).URL
	b.must(t, "down")
	b.must(t, "up")
	if now := b.status(t).URL; now != url {
		t.Errorf("the gateway was at %s and is at %s", url, now)
	}
	if got := get(t, b.user.client(), aws.String("target"), "copy", ""); got != "content" {
		t.Errorf("after `down` and `up`, an object holds %q", got)
	}
	b.must(t, "up", "--s3=false")
	if out := b.must(t, "status"); strings.Contains(out, url) {
		t.Errorf("the gateway was turned off: %s", out)
	}
	if exec.CommandContext(t.Context(), "pgrep", "-f", "radosgw .*"+b.dir+"/ceph.conf").Run() == nil {
		t.Error("the gateway runs although it was turned off")
	}
	b.must(t, "up", "--s3")
	if got := get(t, b.user.client(), aws.String("target"), "copy", ""); got != "content" {
		t.Errorf("after the gateway came back, an object holds %q", got)
	}
}
