package config

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Caps are an entity's capabilities by service: mon, mgr, osd, mds.
type Caps map[string]string

// Pairs returns the capabilities in the form of Ceph's commands: each service, followed by its grants.
func (c Caps) Pairs() (list []string) {
	for _, service := range slices.Sorted(maps.Keys(c)) {
		list = append(list, service, c[service])
	}
	return list
}

// Entity is a cephx user or daemon.
type Entity struct {
	Name string // "osd.0", "client.admin"
	Key  storage.Secret
	Caps Caps
}

// User returns a client's name without "client.", as Ceph's --id takes it.
func (e Entity) User() string { return strings.TrimPrefix(e.Name, "client.") }

// EncodeKeyring writes entities in the form of a keyring file. The result is secret.
func EncodeKeyring(entities ...Entity) []byte {
	var b strings.Builder
	for _, e := range entities {
		fmt.Fprintf(&b, "[%s]\n\tkey = %s\n", e.Name, e.Key.Reveal())
		services := make([]string, 0, len(e.Caps))
		for service := range e.Caps {
			services = append(services, service)
		}
		sort.Strings(services)
		for _, service := range services {
			fmt.Fprintf(&b, "\tcaps %s = \"%s\"\n", service, e.Caps[service])
		}
	}
	return []byte(b.String())
}

// ParseKeyring reads one entity's key from a keyring file. It returns fault.NotFound if the entity is not in the file. Errors never quote
// the file's content.
func ParseKeyring(data []byte, entity string) (storage.Secret, error) {
	inside := false
	for line := range strings.SplitSeq(string(data), "\n") {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			inside = line == "["+entity+"]"
			continue
		}
		name, value, found := strings.Cut(line, "=")
		if !inside || !found || strings.TrimSpace(name) != "key" {
			continue
		}
		key := strings.TrimSpace(value)
		if err := CheckKey(key); err != nil {
			return storage.Secret{}, fault.New(fault.Invalid, "keyring entry %s: %w", entity, err)
		}
		return storage.NewSecret(key), nil
	}
	return storage.Secret{}, fault.New(fault.NotFound, "the keyring has no entry %s", entity)
}

// ReplaceKeys returns a keyring in which the given entities have new keys. All other lines stay as they are.
func ReplaceKeys(keyring []byte, keys map[string]string) []byte {
	lines, entity := strings.Split(string(keyring), "\n"), ""
	for i, line := range lines {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			entity = strings.Trim(line, "[]")
		} else if name, _, _ := strings.Cut(line, "="); strings.TrimSpace(name) == "key" && keys[entity] != "" {
			lines[i] = "\tkey = " + keys[entity]
		}
	}
	return []byte(strings.Join(lines, "\n"))
}
