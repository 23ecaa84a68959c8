package config

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func example() Config {
	return Config{
		FSID: "11111111-2222-4333-8444-555555555555", Paths: Paths{"/d"}, Address: "127.0.0.1",
		Monitors: []Monitor{{Ref: MonRef(0), V2: 10000, V1: 10001}},
		PortLow:  10003, PortHigh: 10099, OSDs: 3, OSDSize: 4 * storage.GiB, NodeName: "n1",
	}
}

func TestNewKeyHasTheFormOfCephAuthtool(t *testing.T) {
	key, err := NewKey(bytes.NewReader(bytes.Repeat([]byte{7}, 16)), time.Unix(1, 2), AES)
	if err != nil {
		t.Fatal(err)
	}
	// u16 1, u32 1, u32 2, u16 16, then the secret
	if got, want := key.Reveal(), "AQABAAAAAgAAABAABwcHBwcHBwcHBwcHBwcHBw=="; got != want {
		t.Errorf("key %s, want %s", got, want)
	}
	if err := CheckKey(key.Reveal()); err != nil {
		t.Error(err)
	}
	if _, err := NewKey(strings.NewReader("short"), time.Now(), AES); err == nil {
		t.Error("a key was made of too little randomness")
	}
}

func TestKeysOfBothTypesAreKnown(t *testing.T) {
	// The keys are from Ceph 20.2.4's `ceph-authtool --gen-print-key --key-type`.
	for text, want := range map[string]KeyType{
		"AQBfGSlru1lpKRAAcjXe6IcN4AiLXDOKloEO9w==":                     AES,
		"AgBfGSlrE7tMGSAAd2FIMqa90WQY5Y6v9keNgumVC+qBShrjiLIGiawNfbo=": AES256K,
	} {
		if got, err := TypeOfKey(text); err != nil || got != want {
			t.Errorf("%s: %v, %v, want %s", text, got, err, want)
		}
		if _, err := TypeOfKey(text[:len(text)-8]); !errors.Is(err, fault.Invalid) {
			t.Errorf("%s, cut short: %v", text, err)
		}
	}
	key, err := NewKey(bytes.NewReader(make([]byte, 32)), time.Unix(1, 2), AES256K)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := TypeOfKey(key.Reveal()); got != AES256K {
		t.Errorf("a new key is of the type %s, %v", got, err)
	}
}

func TestKeyringIsReadBackAsWritten(t *testing.T) {
	a, _ := NewKey(bytes.NewReader(make([]byte, 16)), time.Unix(1, 0), AES)
	b, _ := NewKey(bytes.NewReader(make([]byte, 32)), time.Unix(2, 0), AES256K)
	text := EncodeKeyring(Entity{Name: "client.a", Key: a, Caps: Caps{"osd": "allow *", "mon": "allow r"}}, Entity{Name: "client.b", Key: b})
	want := "[client.a]\n\tkey = " + a.Reveal() + "\n\tcaps mon = \"allow r\"\n\tcaps osd = \"allow *\"\n[client.b]\n\tkey = " +
		b.Reveal() + "\n"
	if diff := cmp.Diff(want, string(text)); diff != "" {
		t.Error(diff)
	}
	if got, err := ParseKeyring(text, "client.b"); err != nil || got != b {
		t.Errorf("got another key, %v", err)
	}
	if _, err := ParseKeyring(text, "client.c"); !errors.Is(err, fault.NotFound) {
		t.Errorf("got %v, want NotFound", err)
	}
	_, err := ParseKeyring([]byte("[client.a]\nkey = c2VjcmV0\n"), "client.a")
	if !errors.Is(err, fault.Invalid) || strings.Contains(err.Error(), "c2VjcmV0") {
		t.Errorf("got %v, want Invalid without the key's text", err)
	}
}

func FuzzParseKeyring(f *testing.F) {
	f.Add([]byte("[client.a]\n\tkey = AQABAAAAAgAAABAABwcHBwcHBwcHBwcHBwcHBw==\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		key, err := ParseKeyring(data, "client.a")
		if err == nil && CheckKey(key.Reveal()) != nil {
			t.Error("accepted a key that is none")
		}
	})
}

func TestCephConfHasNoPlaceLeftOpen(t *testing.T) {
	conf := example().CephConf()
	if strings.ContainsAny(conf, "{}") {
		t.Errorf("a place was left open:\n%s", conf)
	}
	for _, want := range []string{
		"mon host = [v2:127.0.0.1:10000,v1:127.0.0.1:10001]\n", "osd pool default size = 3\n", "osd pool default min size = 2\n",
		"bluestore block size = 4294967296\n", "crush location = root=default host=n1\n", "mon allow pool size one = false\n",
		"objecter timeout = 2\nobjecter tick interval = 2\n",
	} {
		if !strings.Contains(conf, want) {
			t.Errorf("ceph.conf lacks %q", want)
		}
	}
}

func TestCSIUsersAreNarrow(t *testing.T) {
	for name, caps := range map[string]Caps{"provisioner": ProvisionerCaps(FirstVolumes()), "node": NodeCaps(FirstVolumes())} {
		for service, text := range caps {
			if strings.Contains(text, "*") || strings.Contains(text, "allow rw,") || strings.HasSuffix(text, "allow rw") {
				t.Errorf("%s may do too much in %s: %s", name, service, text)
			}
		}
	}
	notes := "allow rw pool=" + PoolRecords + " namespace=" + NamespaceNotes
	if osd := NodeCaps(FirstVolumes())["osd"]; strings.Count(osd, PoolRecords) != 1 || !strings.HasSuffix(osd, notes) {
		t.Error("the node may touch the records: " + osd)
	}
}
