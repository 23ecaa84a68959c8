package cephadmin_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/answertest"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

func keyTypeOf(t *testing.T, c answertest.Cluster) daemon.KeyType {
	t.Helper()
	version, err := daemon.ParseVersion(string(c.Answer(t, "version")))
	if err != nil {
		t.Fatal(err)
	}
	return version.KeyType()
}

func TestUsersOfEachRelease(t *testing.T) {
	answertest.Each(t, "", func(t *testing.T, c answertest.Cluster) {
		want := keyTypeOf(t, c)
		check := func(what string, key storage.Secret, err error, want daemon.KeyType) {
			t.Helper()
			if got, invalid := daemon.TypeOfKey(key.Reveal()); err != nil || invalid != nil || got != want {
				t.Errorf("%s has the type %s, want %s: %v, %v", what, got, want, err, invalid)
			}
		}
		node, err := cephadmin.AuthGet(t.Context(), c, daemon.Node)
		check("the nodes' key", node.Key, err, daemon.AES)
		if node.Name != daemon.Node || !strings.Contains(node.Caps["osd"], "profile rbd pool=rbd") {
			t.Errorf("%+v", node)
		}
		all, err := cephadmin.AuthList(t.Context(), c)
		if err != nil || !slices.ContainsFunc(all, func(u cephadmin.User) bool { return reflect.DeepEqual(u, node) }) {
			t.Errorf("%+v, %v", all, err)
		}
		key, err := cephadmin.AuthGetOrCreateKey(t.Context(), c, daemon.Coordinator)
		check("a new key", key, err, want)
		key, err = cephadmin.OSDKey(t.Context(), c, 0)
		check("an OSD's key", key, err, want)
		ciphers, err := cephadmin.MonCiphers(t.Context(), c)
		newer := cephadmin.Cipher{Type: uint16(daemon.AES256K)}
		for _, has := range []bool{slices.Contains(ciphers.Allowed, newer), ciphers.Service == newer, ciphers.Preferred == newer} {
			if err != nil || has != (want == daemon.AES256K) {
				t.Errorf("%+v, %v", ciphers, err)
			}
		}
	})
}

func TestDaemonsOfEachRelease(t *testing.T) {
	answertest.Each(t, "", func(t *testing.T, c answertest.Cluster) {
		versions, err := cephadmin.Versions(t.Context(), c)
		if err != nil || len(versions["overall"]) != 1 {
			t.Fatalf("%v, %v", versions, err)
		}
		for text, n := range versions["overall"] {
			if !strings.HasPrefix(text, "ceph version "+c.Release+".") || n != 8 || versions["osd"][text] != 5 {
				t.Errorf("%v", versions)
			}
		}
		if m, err := cephadmin.MgrDump(t.Context(), c); err != nil || !m.Available || m.ActiveGID == 0 {
			t.Errorf("%+v, %v", m, err)
		}
		if m, err := cephadmin.MgrModules(t.Context(), c); err != nil || !slices.Contains(m.AlwaysOn["pacific"], "volumes") ||
			!slices.Equal(m.Enabled, []string{"iostat"}) { // the recordings omit the available modules
			t.Errorf("%+v, %v", m, err)
		}
		q, err := cephadmin.QuorumStatus(t.Context(), c)
		if err != nil || !slices.Equal(q.Members, []string{"a"}) || len(q.Map.Monitors) != 1 || q.Map.Monitors[0].Addresses.IP() != "127.0.0.1" {
			t.Errorf("%+v, %v", q, err)
		}
		if size, err := cephadmin.RawCapacity(t.Context(), c); err != nil || size != 16*storage.GiB {
			t.Errorf("%s, %v", size, err)
		}
	})
	answertest.Each(t, "stale", func(t *testing.T, c answertest.Cluster) {
		if versions, err := cephadmin.Versions(t.Context(), c); err != nil || len(versions["osd"]) != 0 || len(versions["mon"]) != 1 {
			t.Errorf("with all OSDs down: %v, %v", versions, err)
		}
		s, err := cephadmin.GetStatus(t.Context(), c)
		if err != nil || s.PGMap.PGs == 0 || s.PGMap.All(pgstate.State.Serving) || s.PGMap.All(pgstate.State.Clean) {
			t.Errorf("with all OSDs down: %+v, %v", s.PGMap, err)
		}
	})
}

func TestSettingsOfEachRelease(t *testing.T) {
	answertest.Each(t, "", func(t *testing.T, c answertest.Cluster) {
		options, err := cephadmin.ConfigDump(t.Context(), c)
		for _, want := range []cephadmin.Option{
			{Section: "mgr", Name: "mgr/volumes/max_concurrent_clones", Value: "1"},
			{Section: "osd", Mask: "class:hdd", Name: "osd_max_backfills", Value: "2"},
		} {
			if err != nil || !slices.Contains(options, want) {
				t.Errorf("no %+v in %+v, %v", want, options, err)
			}
		}
		if keys, err := cephadmin.ConfigKeyDump(t.Context(), c, "holdfast/"); err != nil || keys["holdfast/example"] != "value" {
			t.Errorf("%v, %v", keys, err)
		}
	})
}

func TestFilesystemsOfEachRelease(t *testing.T) {
	answertest.Each(t, "", func(t *testing.T, c answertest.Cluster) {
		want := []cephadmin.FSPools{{Name: "cephfs", MetadataPool: "cephfs.meta", DataPools: []string{"cephfs.data"}}}
		if list, err := cephadmin.FSList(t.Context(), c); err != nil || !reflect.DeepEqual(list, want) {
			t.Errorf("%+v, %v", list, err)
		}
		all, err := cephadmin.FSDump(t.Context(), c)
		if err != nil || len(all) != 1 {
			t.Fatalf("%+v, %v", all, err)
		}
		fs := all[0]
		if fs.ID != 1 || fs.MDSMap.Name != "cephfs" || fs.MDSMap.Max != 1 || len(fs.MDSMap.In) != 1 ||
			fs.Active() != 1 || fs.AllowsStandbyReplay() {
			t.Errorf("%+v", fs)
		}
	})
	for state, want := range map[string]storage.Bytes{"": 0, "limited": storage.GiB} {
		answertest.Each(t, state, func(t *testing.T, c answertest.Cluster) {
			if quota, err := cephadmin.GroupQuota(t.Context(), c, cephadmin.Group{}); err != nil || quota != want {
				t.Errorf("the quota is %s, %v", quota, err)
			}
		})
	}
}

func TestTheLoadHasTheClientsThroughput(t *testing.T) {
	answertest.Each(t, "waiting", func(t *testing.T, c answertest.Cluster) {
		if l, err := cephadmin.GetLoad(t.Context(), c); err != nil || l.WriteRate == 0 || l.Used == 0 || l.Total <= l.Used {
			t.Errorf("%+v, %v", l, err)
		}
	})
}
