package commands_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

func keyTypeOf(t *testing.T, c recorded.Cluster) config.KeyType {
	t.Helper()
	version, err := config.ParseVersion(string(c.Answer(t, "version")))
	if err != nil {
		t.Fatal(err)
	}
	return version.KeyType()
}

func TestUsersOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		want := keyTypeOf(t, c)
		check := func(what string, key storage.Secret, err error, want config.KeyType) {
			t.Helper()
			if got, invalid := config.TypeOfKey(key.Reveal()); err != nil || invalid != nil || got != want {
				t.Errorf("%s has the type %s, want %s: %v, %v", what, got, want, err, invalid)
			}
		}
		node, err := commands.AuthGet(t.Context(), c, config.Node)
		check("the nodes' key", node.Key, err, config.AES)
		if node.Name != config.Node || !strings.Contains(node.Caps["osd"], "profile rbd pool=rbd") {
			t.Errorf("%+v", node)
		}
		all, err := commands.AuthList(t.Context(), c)
		if err != nil || !slices.ContainsFunc(all, func(u commands.User) bool { return reflect.DeepEqual(u, node) }) {
			t.Errorf("%+v, %v", all, err)
		}
		key, err := commands.AuthGetOrCreateKey(t.Context(), c, config.Coordinator)
		check("a new key", key, err, want)
		key, err = commands.OSDKey(t.Context(), c, 0)
		check("an OSD's key", key, err, want)
		ciphers, err := commands.MonCiphers(t.Context(), c)
		newer := commands.Cipher{Type: uint16(config.AES256K)}
		for _, has := range []bool{slices.Contains(ciphers.Allowed, newer), ciphers.Service == newer, ciphers.Preferred == newer} {
			if err != nil || has != (want == config.AES256K) {
				t.Errorf("%+v, %v", ciphers, err)
			}
		}
	})
}

func TestDaemonsOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		versions, err := commands.Versions(t.Context(), c)
		if err != nil || len(versions["overall"]) != 1 {
			t.Fatalf("%v, %v", versions, err)
		}
		for text, n := range versions["overall"] {
			if !strings.HasPrefix(text, "ceph version "+c.Release+".") || n != 8 || versions["osd"][text] != 5 {
				t.Errorf("%v", versions)
			}
		}
		if m, err := commands.MgrDump(t.Context(), c); err != nil || !m.Available || m.ActiveGID == 0 {
			t.Errorf("%+v, %v", m, err)
		}
		if m, err := commands.MgrModules(t.Context(), c); err != nil || !slices.Contains(m.AlwaysOn["pacific"], "volumes") ||
			!slices.Equal(m.Enabled, []string{"iostat"}) { // the recordings omit the available modules
			t.Errorf("%+v, %v", m, err)
		}
		q, err := commands.QuorumStatus(t.Context(), c)
		if err != nil || !slices.Equal(q.Members, []string{"a"}) || len(q.Map.Monitors) != 1 || q.Map.Monitors[0].Addresses.IP() != "127.0.0.1" {
			t.Errorf("%+v, %v", q, err)
		}
		if size, err := commands.RawCapacity(t.Context(), c); err != nil || size != 16*storage.GiB {
			t.Errorf("%s, %v", size, err)
		}
	})
	recorded.Each(t, "stale", func(t *testing.T, c recorded.Cluster) {
		if versions, err := commands.Versions(t.Context(), c); err != nil || len(versions["osd"]) != 0 || len(versions["mon"]) != 1 {
			t.Errorf("with all OSDs down: %v, %v", versions, err)
		}
		s, err := commands.GetStatus(t.Context(), c)
		if err != nil || s.PGMap.PGs == 0 || s.PGMap.All(pgstate.State.Serving) || s.PGMap.All(pgstate.State.Clean) {
			t.Errorf("with all OSDs down: %+v, %v", s.PGMap, err)
		}
	})
}

func TestSettingsOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		options, err := commands.ConfigDump(t.Context(), c)
		for _, want := range []commands.Option{
			{Section: "mgr", Name: "mgr/volumes/max_concurrent_clones", Value: "1"},
			{Section: "osd", Mask: "class:hdd", Name: "osd_max_backfills", Value: "2"},
		} {
			if err != nil || !slices.Contains(options, want) {
				t.Errorf("no %+v in %+v, %v", want, options, err)
			}
		}
		if keys, err := commands.ConfigKeyDump(t.Context(), c, "holdfast/"); err != nil || keys["holdfast/example"] != "value" {
			t.Errorf("%v, %v", keys, err)
		}
	})
}

func TestFilesystemsOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		want := []commands.FSPools{{Name: "cephfs", MetadataPool: "cephfs.meta", DataPools: []string{"cephfs.data"}}}
		if list, err := commands.FSList(t.Context(), c); err != nil || !reflect.DeepEqual(list, want) {
			t.Errorf("%+v, %v", list, err)
		}
		all, err := commands.FSDump(t.Context(), c)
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
		recorded.Each(t, state, func(t *testing.T, c recorded.Cluster) {
			if quota, err := commands.GroupQuota(t.Context(), c, commands.Group{}); err != nil || quota != want {
				t.Errorf("the quota is %s, %v", quota, err)
			}
		})
	}
}

func TestLoadHasStatesAndUsage(t *testing.T) {
	recorded.Each(t, "waiting", func(t *testing.T, c recorded.Cluster) {
		l, err := commands.GetLoad(t.Context(), c)
		if err != nil || len(l.States) == 0 || l.States[0].Name == "" || l.Used == 0 || l.Total <= l.Used {
			t.Errorf("%+v, %v", l, err)
		}
	})
}
