package osd

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// keyStore is a cluster whose osd.1 is encrypted.
type keyStore struct{ failure error }

func (keyStore) Mgr(context.Context, map[string]any, []byte) ([]byte, error) {
	return nil, fault.Unsupported
}

func (k keyStore) Mon(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	switch {
	case cmd["prefix"] == "osd dump":
		return []byte(`{"osds": [{"osd": 0, "uuid": "a"}, {"osd": 1, "uuid": "b"}, {"osd": 2, "uuid": "c", "state": ["destroyed"]}]}`), nil
	case k.failure != nil:
		return nil, k.failure
	case cmd["key"] == EncryptionKeyName("b"):
		return []byte("key"), nil
	}
	return nil, fault.NotFound
}

func TestInheritsEncryption(t *testing.T) {
	for name, c := range map[string]struct {
		own      []int
		replaced *int
		want     bool
	}{
		"the first OSD of a machine":       {nil, nil, false},
		"only another machine encrypts":    {[]int{0}, nil, false},
		"one of the machine's OSDs does":   {[]int{0, 1}, nil, true},
		"an encrypted OSD is replaced":     {nil, new(1), true},
		"an unencrypted OSD is replaced":   {[]int{0, 1}, new(0), false},
		"a destroyed OSD has lost its key": {[]int{1}, new(2), true},
	} {
		n := &Node{Cluster: keyStore{}, Paths: config.Paths{Dir: t.TempDir()}}
		for _, id := range c.own {
			if err := os.Mkdir(n.store(id), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := n.InheritsEncryption(t.Context(), c.replaced); got != c.want || err != nil {
			t.Errorf("%s: %t, %v", name, got, err)
		}
	}
	if _, err := (&Node{Cluster: keyStore{fault.Denied}}).InheritsEncryption(t.Context(), new(1)); !errors.Is(err, fault.Denied) {
		t.Errorf("an unreadable key counts as no encryption: %v", err)
	}
}
