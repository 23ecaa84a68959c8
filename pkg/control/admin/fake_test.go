package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// monitors is a fake that returns canned responses, has a key-value store, and records all other commands.
type monitors struct {
	ceph.Cluster

	responses map[string]string // by prefix
	store     map[string]string
	refuse    func(line string) error
	sent      []string // the command prefix, then the argument values sorted by name
}

func newMonitors(responses map[string]string) *monitors {
	return &monitors{responses: responses, store: map[string]string{}, refuse: func(string) error { return nil }}
}

func (m *monitors) Mon(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	line, key := fmt.Sprint(cmd["prefix"]), fmt.Sprint(cmd["key"])
	if response, ok := m.responses[line]; ok {
		return []byte(response), nil
	}
	switch line {
	case "config-key get":
		if value, ok := m.store[key]; ok {
			return []byte(value), nil
		}
		return nil, fault.NotFound
	case "config-key set":
		m.store[key] = fmt.Sprint(cmd["val"])
		return nil, nil
	}
	for _, name := range slices.Sorted(maps.Keys(cmd)) {
		if name != "prefix" {
			line += fmt.Sprint(" ", cmd[name])
		}
	}
	m.sent = append(m.sent, line)
	return nil, m.refuse(line)
}
