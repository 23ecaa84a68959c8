package operator

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/fault"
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
			[]string{"config set osd osd_op_queue mclock_scheduler", "config rm osd osd_max_backfills"}},
		{`{}`, []string{"config rm osd osd_op_queue"}},
	} {
		var wanted options
		if err := json.Unmarshal([]byte(step.wanted), &wanted); err != nil {
			t.Fatal(err)
		}
		c.given = nil
		if err := setOptions(t.Context(), c, wanted); err != nil || !slices.Equal(c.given, step.given) {
			t.Errorf("%s: %v, %q", step.wanted, err, c.given)
		}
	}
	if err := setOptions(t.Context(), c, options{"global": {"ms_client_mode": "crc"}}); !errors.Is(err, fault.Invalid) ||
		!strings.Contains(err.Error(), "encryption") {
		t.Errorf("an option that has a field: %v", err)
	}
}

func TestAnOptionThatWasRefusedIsSetAgain(t *testing.T) {
	c := &central{kept: map[string]string{}}
	for attempt, response := range []error{fault.Unavailable, fault.Invalid, nil} {
		c.refuses = response
		if err := setOptions(t.Context(), c, options{"osd": {"osd_max_backfills": "2"}}); !errors.Is(err, response) || len(c.given) != attempt+1 {
			t.Errorf("attempt %d: %v after %q", attempt, err, c.given)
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
