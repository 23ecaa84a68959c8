package admin

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestAReleaseIsRequiredWhenAllDaemonsRunIt(t *testing.T) {
	const reef, tentacle, odd = "ceph version 18.2.7 (abc) reef (stable)", "ceph version 20.2.4 (def) tentacle (stable)", "ceph version main"
	for _, c := range []struct {
		run      Versions
		required int
		raise    int
		text     string
	}{
		{Versions{"osd": {reef: 3}, "overall": {reef: 8}}, 18, 0, "18.2.7"},
		{Versions{"osd": {reef: 1, tentacle: 2}, "overall": {reef: 3, tentacle: 5}}, 18, 0, "18.2.7 (3), 20.2.4 (5)"},
		{Versions{"osd": {tentacle: 3}, "overall": {reef: 1, tentacle: 7}}, 18, 0, "18.2.7 (1), 20.2.4 (7)"},
		{Versions{"osd": {tentacle: 3}, "overall": {tentacle: 8}}, 18, 20, "20.2.4"},
		{Versions{"osd": {tentacle: 3}, "overall": {tentacle: 8}}, 0, 0, "20.2.4"}, // the cluster requires an unknown release
		{Versions{"osd": {tentacle: 2, odd: 1}, "overall": {tentacle: 7, odd: 1}}, 18, 0, "0.0.0 (1), 20.2.4 (7)"},
		{Versions{"overall": {tentacle: 3}}, 18, 0, "20.2.4"},
		{Versions{}, 18, 0, ""},
	} {
		m := newMonitors(map[string]string{"osd dump": fmt.Sprintf(`{"require_osd_release": %q}`, config.Release(c.required))})
		var want []string
		if c.raise != 0 {
			want = []string{"osd require-osd-release " + config.Release(c.raise) + " false"}
		}
		previous, err := RaiseRelease(t.Context(), m, c.run)
		if err != nil || !slices.Equal(m.sent, want) || (previous != 0) != (c.raise != 0) {
			t.Errorf("%v: sent %q, want %q; the previous release is %d, %v", c.run, m.sent, want, previous, err)
		}
		if got := c.run.String(); got != c.text {
			t.Errorf("%v: %q, want %q", c.run, got, c.text)
		}
	}
}

func TestOSDsAreAdmittedAfterAnUnfinishedUpgrade(t *testing.T) {
	for required, want := range map[string][]string{"pacific": {"osd require-osd-release reef true"}, "reef": nil, "unknown": nil} {
		m := newMonitors(map[string]string{"osd dump": fmt.Sprintf(`{"require_osd_release": %q}`, required)})
		if err := AdmitRelease(t.Context(), m, 20); err != nil || !slices.Equal(m.sent, want) {
			t.Errorf("%s: sent %q, %v", required, m.sent, err)
		}
	}
}

func TestVersionsOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		running, err := RunningVersions(t.Context(), c)
		if err != nil || fmt.Sprint(running.Release()) != c.Release || !strings.HasPrefix(running.String(), c.Release+".") {
			t.Errorf("%v, %v", running, err)
		}
		if required, err := requiredRelease(t.Context(), c); err != nil || fmt.Sprint(required) != c.Release {
			t.Errorf("the cluster requires %d, %v", required, err)
		}
	})
}

func TestThePreviewOfAnUpgradeChangesNothing(t *testing.T) {
	const (
		oneType  = `{}`
		oldType  = `{"auth_service_cipher": {"value": 1}, "auth_allowed_ciphers": [{"value": 1}, {"value": 2}]}`
		newType  = `{"auth_service_cipher": {"value": 2}, "auth_allowed_ciphers": [{"value": 1}, {"value": 2}]}`
		disabled = `{"auth_service_cipher": {"value": 1}, "auth_allowed_ciphers": [{"value": 1}]}`
	)
	var users []string
	for name, keyType := range map[string]config.KeyType{"osd.0": config.AES, "osd.1": config.AES256K} {
		key, err := config.NewKey(rand.Reader, time.Now(), keyType)
		if err != nil {
			t.Fatal(err)
		}
		users = append(users, fmt.Sprintf(`{"entity": %q, "key": %q}`, name, key.Reveal()))
	}
	reef, tentacle := config.Version{Major: 18, Minor: 2, Patch: 7}, config.Version{Major: 20, Minor: 2, Patch: 4}
	for name, c := range map[string]struct {
		required, ciphers string
		target            config.Version
		finalizes         bool
		oldKeys           []string
	}{
		"the same release":         {"reef", oneType, reef, false, nil},
		"a new release":            {"pacific", oneType, reef, true, nil},
		"a new release and keys":   {"reef", oneType, tentacle, true, []string{"osd.0"}},
		"only the keys are left":   {"tentacle", oldType, tentacle, true, []string{"osd.0"}},
		"finalized":                {"tentacle", newType, tentacle, false, nil},
		"the new type is disabled": {"tentacle", disabled, tentacle, false, nil},
	} {
		m := newMonitors(map[string]string{
			"osd dump": fmt.Sprintf(`{"require_osd_release": %q}`, c.required), "mon dump": c.ciphers,
			"auth ls": `{"auth_dump": [` + strings.Join(users, ",") + `]}`,
		})
		got, err := PreviewUpgrade(t.Context(), m, c.target)
		if err != nil || got.Finalizes != c.finalizes || !slices.Equal(got.OldKeys, c.oldKeys) || len(m.sent) > 0 {
			t.Errorf("%s: got %+v, %v, and sent %q", name, got, err, m.sent)
		}
	}
}
