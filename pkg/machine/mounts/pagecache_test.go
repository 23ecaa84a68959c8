package mounts

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// configDump is a cluster whose monitors return this text, or fail if it is empty.
type configDump struct {
	ceph.Cluster
	text string
}

func (c configDump) Mon(context.Context, map[string]any, []byte) ([]byte, error) {
	if c.text == "" {
		return nil, errors.New("no quorum")
	}
	return []byte(c.text), nil
}

func machineWith(c configDump) Machine {
	return Machine{Name: "m1", Connect: func(context.Context) (ceph.Cluster, error) { return c, nil }}
}

func TestAVolumeOnSeveralMachinesIsNotedUntilItsMountHasNoPageCache(t *testing.T) {
	option := func(section, mask, value string) string {
		return `{"name": "fuse_disable_pagecache", "section": "` + section + `", "mask": "` + mask + `", "value": "` + value + `"}`
	}
	shared := []csiclient.Volume{{Name: "own", Nodes: []string{"hf1:m1"}}, {Name: "shared", Nodes: []string{"hf1:m1", "hf1:m2"}}}
	for name, test := range map[string]struct {
		options string
		isNoted bool
	}{
		"the default":           {"", true},
		"off for clients":       {option("client", "", "true"), false},
		"off everywhere":        {option("global", "", "true"), false},
		"off for the MDS":       {option("mds", "", "true"), true},
		"off on another host":   {option("client", "host:m2", "true"), true},
		"on again for clients":  {option("global", "", "true") + "," + option("client", "", "false"), true},
		"another option is set": {`{"name": "client_quota", "section": "client", "value": "true"}`, true},
	} {
		got := machineWith(configDump{text: "[" + test.options + "]"}).notesOf(t.Context(), shared, nil)
		isNoted := len(got) == 1 && strings.Contains(got[0].Message, `"shared"`) && strings.HasSuffix(got[0].Message, "changed on m2")
		isUnconfirmed := len(got) == 1 && strings.Contains(got[0].Message, "has not confirmed") // no ceph-fuse runs here
		if isNoted != test.isNoted || isNoted == isUnconfirmed {
			t.Errorf("%s: got %v", name, got)
		}
	}
	cutOff := machineWith(configDump{})
	if got := cutOff.notesOf(t.Context(), shared, nil); len(got) != 1 || !strings.Contains(got[0].Message, "unknown") {
		t.Errorf("without monitors: got %v", got)
	}
	if got := cutOff.notesOf(t.Context(), shared[:1], nil); len(got) > 0 {
		t.Errorf("without a shared volume: got %v", got)
	}
	slow := errors.New("timeout")
	if got := machineWith(configDump{text: "[]"}).notesOf(t.Context(), shared, slow); len(got) != 2 {
		t.Errorf("with an incomplete list: got %v", got)
	}
	if got := machineWith(configDump{text: "[" + option("client", "", "true") + "]"}).notesOf(t.Context(), nil, slow); len(got) > 0 {
		t.Errorf("with an incomplete list, but without the page cache: got %v", got)
	}
}
