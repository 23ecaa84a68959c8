package smart_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestHealthIsSummedUp(t *testing.T) {
	const ata = `{"json_format_version":[1,0],"smartctl":{"version":[7,3],"exit_status":%STATUS%},"device":{"protocol":"ATA"},"smart_status":{"passed":%PASSED%},
"ata_smart_attributes":{"revision":16,"table":[
{"id":5,"name":"Reallocated_Sector_Ct","value":200,"worst":200,"thresh":140,"when_failed":"%WHEN%","raw":{"value":%RAW%,"string":"%RAW%"}},
{"id":187,"name":"Reported_Uncorrect","value":100,"worst":100,"thresh":0,"when_failed":"","raw":{"value":0,"string":"0"}},
{"id":197,"name":"Current_Pending_Sector","value":200,"worst":200,"thresh":0,"when_failed":"","raw":{"value":%PENDING%,"string":"%PENDING%"}}]},
"power_on_time":{"hours":1730},"temperature":{"current":32}}`
	const nvme = `{"smartctl":{"exit_status":%STATUS%},"device":{"protocol":"NVMe"},"smart_status":{"passed":%PASSED%,"nvme":{"value":0}},
"nvme_smart_health_information_log":{"critical_warning":%WARNING%,"temperature":36,"available_spare":%SPARE%,"available_spare_threshold":10,"percentage_used":%USED%,"media_errors":0},
"temperature":{"current":36},"power_on_time":{"hours":2401}}`
	defaults := strings.NewReplacer("%STATUS%", "0", "%PASSED%", "true", "%WHEN%", "", "%RAW%", "0", "%PENDING%", "0", "%WARNING%",
		"0", "%SPARE%", "100", "%USED%", "1")
	with := func(text string, pairs ...string) string {
		return defaults.Replace(strings.NewReplacer(pairs...).Replace(text))
	}
	for name, c := range map[string]struct {
		output string
		state  smart.State
		says   string
	}{
		"a healthy ATA disk":    {with(ata), smart.Good, ""},
		"it failed":             {with(ata, "%PASSED%", "false", "%STATUS%", "8"), smart.Failing, "says itself"},
		"an attribute failed":   {with(ata, "%WHEN%", "now", "%STATUS%", "16"), smart.Failing, "Reallocated_Sector_Ct is at 200"},
		"pending sectors, once": {with(ata, "%PENDING%", "8"), smart.Good, "8 unreadable sectors: a second check"},
		"reallocated sectors":   {with(ata, "%RAW%", "3"), smart.Worn, "3 sectors were reallocated"},
		"a healthy NVMe disk":   {with(nvme), smart.Good, ""},
		"a worn one":            {with(nvme, "%USED%", "97"), smart.Worn, "97 %"},
		"without spare":         {with(nvme, "%SPARE%", "5", "%WARNING%", "1"), smart.Failing, "its spare is used up"},
		"hot":                   {with(nvme, "%WARNING%", "2"), smart.Worn, "temperature"},
		"asleep":                {`{"smartctl":{"exit_status":255}}`, smart.Asleep, "standby"},
		"it could not be opened": {
			`{"smartctl":{"exit_status":2,"messages":[{"string":"Smartctl open device: /dev/sdx failed: No such device","severity":"error"}]}}`,
			smart.Unknown, "No such device",
		},
		"it has nothing to tell": {`{"smartctl":{"exit_status":4},"device":{"protocol":"SCSI"}}`, smart.Unknown, "does not report"},
		"SCSI errors": {
			`{"smartctl":{"exit_status":0},"smart_status":{"passed":true},"scsi_grown_defect_list":2,` +
				`"scsi_error_counter_log":{"read":{"total_uncorrected_errors":1},"write":{"total_uncorrected_errors":2}}}`, smart.Worn,
			"2 sectors were reallocated; 3 errors could not be corrected",
		},
	} {
		t.Run(name, func(t *testing.T) {
			h, err := smart.Parse([]byte(c.output))
			if err != nil || h.State != c.state || !strings.Contains(strings.Join(h.Concerns, "; "), c.says) {
				t.Errorf("got %+v, %v", h, err)
			}
		})
	}
}

// The files are the output of smartctl 7.3 and 7.5 for healthy SSDs that give attributes 197 and 198 other meanings, and for disks in
// standby.
func TestRecordedDisksAreJudgedRightly(t *testing.T) {
	for name, want := range map[string]smart.State{
		"mx500": smart.Good, "barefoot3": smart.Good, "standby-7.3": smart.Asleep, "standby-7.5": smart.Asleep,
	} {
		output, err := os.ReadFile("testdata/" + name + ".json")
		if err != nil {
			t.Fatal(err)
		}
		if h, err := smart.Parse(output); err != nil || h.State != want ||
			want == smart.Good && (len(h.Concerns) > 0 || h.Pending > 0 || h.Uncorrectable > 0) {
			t.Errorf("%s: %+v, %v", name, h, err)
		}
	}
}

func TestAnAttributeCountsUnderNamesThatMeanIt(t *testing.T) {
	for name, c := range map[string]struct {
		id    int
		state smart.State
	}{
		"Reallocated_Sector_Ct": {5, smart.Worn}, "Retired_Block_Count": {5, smart.Worn}, "Reported_Uncorrect": {187, smart.Worn},
		"Unknown_JMF_Attribute": {187, smart.Good},
		"Offline_Uncorrectable": {198, smart.Worn}, "Read_Sectors_Tot_Ct": {198, smart.Good}, "Total_Unc_Read_Failures": {197, smart.Good},
		"Not_In_Use": {197, smart.Good},
	} {
		h, err := smart.Parse(fmt.Appendf(nil,
			`{"smart_status":{"passed":true},"ata_smart_attributes":{"table":[{"id":%d,"name":%q,"raw":{"value":7}}]}}`, c.id, name))
		if err != nil || h.State != c.state || h.Pending > 0 {
			t.Errorf("%d %s: %+v, %v", c.id, name, h, err)
		}
	}
}

func TestWhatADiskToldBeforeCounts(t *testing.T) {
	pending := func(n int64) smart.Health {
		h := smart.Health{State: smart.Good, Pending: n}
		return h
	}
	silent := smart.Health{State: smart.Asleep, Concerns: []string{"it is in standby and was not woken"}, Pending: -1}
	gone := smart.Health{State: smart.Unknown, Concerns: []string{"No such device"}, Pending: -1}
	for name, c := range map[string]struct {
		told        []smart.Health // one reading every three minutes
		state, last smart.State
	}{
		"sectors for a moment":           {[]smart.Health{pending(1), pending(0), pending(0)}, smart.Good, ""},
		"again and again for a moment":   {[]smart.Health{pending(1), pending(0), pending(1)}, smart.Good, ""},
		"two looks too close":            {[]smart.Health{pending(1), pending(1)}, smart.Good, ""},
		"sectors that stay":              {[]smart.Health{pending(1), pending(1), pending(2)}, smart.Failing, ""},
		"a failing disk sleeps":          {[]smart.Health{{State: smart.Failing}, silent, silent}, smart.Asleep, smart.Failing},
		"a failing disk answers no more": {[]smart.Health{{State: smart.Failing}, silent, gone}, smart.Unknown, smart.Failing},
		"a good disk sleeps":             {[]smart.Health{{State: smart.Good}, silent}, smart.Asleep, smart.Good},
		"it has always slept":            {[]smart.Health{silent, silent}, smart.Asleep, ""},
		"it wakes, and is good":          {[]smart.Health{{State: smart.Worn}, silent, {State: smart.Good}}, smart.Good, ""},
	} {
		path := filepath.Join(t.TempDir(), "plans", "disks.json")
		now := time.Unix(1e9, 0)
		for _, h := range c.told {
			looks, err := smart.ReadLooks(path) // as if each reading came from a new process
			if err != nil {
				t.Fatal(err)
			}
			looks["D1"] = h.Follow(looks["D1"], now)
			if err := looks.Save(path); err != nil {
				t.Fatal(err)
			}
			now = now.Add(3 * time.Minute)
		}
		looks, err := smart.ReadLooks(path)
		if l := looks["D1"]; err != nil || l.State != c.state || l.Last != c.last || len(l.Concerns) > 3 {
			t.Errorf("%s: %+v, %v", name, l, err)
		}
	}
}

// The output is from smartctl 7.3 for a LUN of the kernel's SCSI target.
func TestARecordedOutputIsRead(t *testing.T) {
	output, err := os.ReadFile("testdata/scsi-target.json")
	if err != nil {
		t.Fatal(err)
	}
	h, err := smart.Parse(output)
	if err != nil || h.Protocol != "SCSI" || h.State != smart.Good || h.Reallocated != -1 {
		t.Errorf("got %+v, %v", h, err)
	}
}

func TestADeviceThatIsNotThereHasUnknownHealth(t *testing.T) {
	tier.NeedPrograms(t, "smartctl")
	h, err := smart.Read(t.Context(), command.System{}, "/dev/disk/by-id/there-is-none")
	if err != nil || h.State != smart.Unknown || len(h.Concerns) == 0 {
		t.Errorf("got %+v, %v", h, err)
	}
}

type missing struct{}

func (missing) Run(context.Context, command.Cmd) (command.Result, error) {
	return command.Result{}, &exec.Error{Name: "smartctl", Err: exec.ErrNotFound}
}

func TestWithoutSmartctlHealthIsUnknown(t *testing.T) {
	h, err := smart.Read(t.Context(), missing{}, "/dev/sda")
	if err == nil || h.State != smart.Unknown {
		t.Errorf("got %+v, %v", h, err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"smart_status":{"passed":true},"nvme_smart_health_information_log":{"critical_warning":255}}`))
	f.Fuzz(func(t *testing.T, output []byte) {
		if h, err := smart.Parse(output); err == nil && h.State == "" {
			t.Errorf("got %+v", h)
		}
	})
}
