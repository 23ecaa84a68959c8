package faults

import (
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// A client with an old OSD map sends its request to an OSD that hangs. Nothing notifies the client that another OSD has taken over.
func TestARequestToAHungOSDIsSentToItsSuccessorBeforeItTimesOut(t *testing.T) {
	const pool, object = ".holdfast", "absent"
	cluster := realceph.Own(t, scratch.Dir(t, "oldmap"), "--osds", "3", "--osd-size", "1GiB")
	b := &bed{dir: cluster.Dir, holdfast: realceph.Binary(t, "holdfast")}
	// By default, librados would request a new map only after 10 seconds.
	dialer := native.NewDialerWith(native.Timeouts{OSD: 9 * time.Second})
	defer dialer.Close()
	client, err := dialer.Dial(t.Context(), cluster.Entry.Endpoint(), cluster.Credentials)
	if err != nil {
		t.Fatal(err)
	}
	read := func(when string) {
		t.Helper()
		if _, err := client.Objects(pool, "").Read(t.Context(), object); !errors.Is(err, fault.NotFound) {
			t.Fatalf("%s: got %v, want the OSD's response that the object does not exist", when, err)
		}
	}
	read("on the healthy cluster")

	var place struct {
		Primary int `json:"acting_primary"`
	}
	if err := json.Unmarshal([]byte(b.ceph(t, "osd", "map", pool, object, "--format=json")), &place); err != nil {
		t.Fatal(err)
	}
	primary := strconv.Itoa(place.Primary)
	pids := b.pids(t, "osd."+primary)
	b.signal(t, pids, syscall.SIGSTOP)
	defer b.signal(t, pids, syscall.SIGCONT)
	b.ceph(t, "osd", "down", primary)
	b.await(t, "serving a new client", func() bool {
		_, err := cluster.TryTool("rados", "--pool", pool, "stat", object)
		return err != nil && strings.Contains(err.Error(), "No such file")
	})
	read("after the primary OSD was marked down")
}
