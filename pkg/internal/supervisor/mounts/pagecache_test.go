package mounts

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

// configDump is a cluster whose monitors return this text, or fail if it is empty.
type configDump struct {
	cephadmin.Conn
	text string
}

func (c configDump) Mon(context.Context, map[string]any, []byte) ([]byte, error) {
	if c.text == "" {
		return nil, errors.New("no quorum")
	}
	return []byte(c.text), nil
}

func TestAVolumeOnSeveralMachinesIsNotedUntilThePageCacheIsOff(t *testing.T) {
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
		var p PageCache
		err := p.Update(t.Context(), configDump{text: "[" + test.options + "]"}, "m1", shared)
		got := p.Notes()
		isNoted := len(got) == 1 && strings.Contains(got[0].Message, `"shared"`) && strings.HasSuffix(got[0].Message, "changed on m2")
		if err != nil || isNoted != test.isNoted || !isNoted && len(got) > 0 {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
		if err := p.Update(t.Context(), configDump{}, "m1", shared); err == nil || len(p.Notes()) != len(got) {
			t.Errorf("%s, without monitors: got %v, %v", name, p.Notes(), err)
		}
		if err := p.Update(t.Context(), configDump{}, "m1", shared[:1]); err != nil || len(p.Notes()) > 0 {
			t.Errorf("%s, after the unmount: got %v, %v", name, p.Notes(), err)
		}
	}
}
