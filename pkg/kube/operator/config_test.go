package operator

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// central is a fake of the monitors' configuration database.
type central struct {
	ceph.Cluster

	kept    map[string]string
	given   []string
	refuses error
}

func (c *central) Mon(_ context.Context, command map[string]any, _ []byte) ([]byte, error) {
	text := func(key string) string { value, _ := command[key].(string); return value }
	switch text("prefix") {
	case "config-key get":
		if value, ok := c.kept[text("key")]; ok {
			return []byte(value), nil
		}
		return nil, fault.New(fault.NotFound, "no such key")
	case "config-key set":
		c.kept[text("key")] = text("val")
	default:
		c.given = append(c.given, strings.TrimSpace(text("prefix")+" "+text("who")+" "+text("name")+" "+text("value")))
		if text("name") == "unknown" {
			return nil, fault.Invalid
		}
		return nil, c.refuses
	}
	return nil, nil
}

func TestOptionsThatAreNoLongerWantedGetTheirDefaultsBack(t *testing.T) {
	c := &central{kept: map[string]string{}}
	for _, step := range []struct {
		wanted string
		given  []string
	}{
		{`{"osd": {"osd_max_backfills": "2", "osd_op_queue": "wpq"}}`,
			[]string{"config set osd osd_max_backfills 2", "config set osd osd_op_queue wpq"}},
		{`{"osd": {"osd_op_queue": "wpq", "osd_max_backfills": "2"}}`, nil},
		{`{"osd": {"osd_op_queue": "mclock_scheduler"}}`,
			[]string{"config rm osd osd_max_backfills", "config set osd osd_op_queue mclock_scheduler"}},
		{`{}`, []string{"config rm osd osd_op_queue"}},
	} {
		var wanted options
		if err := json.Unmarshal([]byte(step.wanted), &wanted); err != nil {
			t.Fatal(err)
		}
		c.given = nil
		if _, err := setOptions(t.Context(), c, wanted); err != nil || !slices.Equal(c.given, step.given) {
			t.Errorf("%s: %v, %q", step.wanted, err, c.given)
		}
	}
}

func TestARefusedOptionAffectsOnlyItself(t *testing.T) {
	c := &central{kept: map[string]string{}}
	refused, err := setOptions(t.Context(), c, options{"global": {"ms_client_mode": "crc", "unknown": "1"}, "osd": {"osd_max_backfills": "2"}})
	if err != nil || len(refused) != 2 || !strings.Contains(refused[0], "encryption") || !strings.Contains(refused[1], "unknown") ||
		!slices.Contains(c.given, "config set osd osd_max_backfills 2") {
		t.Errorf("sent %q; refused %q, %v", c.given, refused, err)
	}
	if refused, err := setOptions(t.Context(), c, nil); err != nil || refused != nil || c.kept["holdfast/ceph-config"] != "{}" {
		t.Errorf("after their removal, the options are %s; refused %q, %v", c.kept, refused, err)
	}
}

func TestAnOptionThatWasRefusedIsSetAgain(t *testing.T) {
	c := &central{kept: map[string]string{}}
	for attempt, response := range []error{fault.Unavailable, fault.Invalid, nil} {
		c.refuses = response
		refused, err := setOptions(t.Context(), c, options{"osd": {"osd_max_backfills": "2"}})
		wantErr, wantRefused := response, 0
		if errors.Is(response, fault.Invalid) {
			wantErr, wantRefused = nil, 1
		}
		if !errors.Is(err, wantErr) || len(refused) != wantRefused || len(c.given) != attempt+1 {
			t.Errorf("attempt %d: %v, refused %q, after %q", attempt, err, refused, c.given)
		}
	}
}

func TestAFieldSaysWhenOSDsGoOut(t *testing.T) {
	spec := v1alpha1.CephClusterSpec{CephConfig: options{"mon": {"mon_data_avail_warn": "10"}}}
	spec.DisruptionManagement.OSDOutAfter = "1h30m"
	if got, err := optionsOf(spec); err != nil || got["mon"]["mon_osd_down_out_interval"] != "5400" || len(got["mon"]) != 2 ||
		len(spec.CephConfig["mon"]) != 1 {
		t.Errorf("%v of %v, %v", got, spec.CephConfig, err)
	}
	spec.CephConfig["global"] = map[string]string{"mon_osd_down_out_interval": "60"}
	if _, err := optionsOf(spec); !errors.Is(err, fault.Invalid) {
		t.Errorf("the field beside Ceph's option: %v", err)
	}
}
