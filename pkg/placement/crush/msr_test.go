package crush_test

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// TestMSRRulesMapAsRecorded uses recorded output of crushtool 20.2.4: a line of arguments, then the mappings for inputs from 0 upward.
func TestMSRRulesMapAsRecorded(t *testing.T) {
	m, err := crush.Parse(recorded(t, "tentacle.bin"))
	if err != nil {
		t.Fatal(err)
	}
	for record := range strings.SplitSeq(string(recorded(t, "tentacle.mappings")), "--rule ") {
		args, want, ok := strings.Cut(record, "\n")
		if !ok {
			continue
		}
		mapper, err := crush.NewMapper(m, 0)
		if err != nil {
			t.Fatal(err)
		}
		fields := strings.Fields(args)
		rule, places := number(t, fields[0]), number(t, fields[2])
		for i := 3; i < len(fields); i += 3 {
			w, err := crush.ParseWeight(fields[i+2])
			if err != nil {
				t.Fatal(err)
			}
			mapper.SetWeight(crush.ItemID(number(t, fields[i+1])), w)
		}
		if got, _ := show(t, mapper, rule, places, 0, strings.Count(want, "\n")); !bytes.Equal(got, []byte(want)) {
			t.Errorf("%s: %s", args, firstDifference(got, []byte(want)))
		}
	}
}

func number(t *testing.T, text string) int {
	t.Helper()
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestMSRRulesInNoOrderOfCephsFindNothing covers rules that crushtool maps to nothing and rules that make it abort.
func TestMSRRulesInNoOrderOfCephsFindNothing(t *testing.T) {
	text := head + "host a {\nalg straw2\nitem osd.0\nitem osd.1\n}\nhost b {\nalg straw2\n}\nroot r {\nalg straw2\nitem a\n}\nrule x {\n" +
		"id 0\ntype msr_indep\nSTEPS}\n"
	for steps, want := range map[string]string{
		"take r,choosemsr 1 type host,choosemsr 2 type osd,emit": "2 of 2",
		"take r,choosemsr 1 type host,emit":                      "0 of 2",
		"take r,choosemsr 2 type osd,choosemsr 1 type host,emit": "0 of 2",
		"take r,choosemsr 2 type osd":                            "0 of 0",
		"take r,chooseleaf indep 2 type host,emit":               "0 of 0",
		"take osd.0,choosemsr 1 type osd,emit":                   "0 of 0",
		"take r,choosemsr 2 type osd,emit,set_msr_descents 1":    "0 of 0",
		"take b,choosemsr 2 type osd,emit":                       "0 of 2",
		"set_msr_descents 0,take r,choosemsr 2 type osd,emit":    "0 of 2",
		"take r,emit":                       "rule x: there is no choosemsr step",
		"take osd.0,emit":                   "rule x: the take step refers to item 0, which is not a bucket",
		"take r,choosemsr -1 type osd,emit": "rule x: step `choosemsr -1`",
	} {
		m, err := crush.Parse([]byte(strings.Replace(text, "STEPS", "step "+strings.ReplaceAll(steps, ",", "\nstep ")+"\n", 1)))
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v", steps, err)
			}
			continue
		}
		mapper, err := crush.NewMapper(m, 0)
		if err != nil {
			t.Fatal(err)
		}
		osds, err := mapper.Do(nil, 0, 7, 2)
		found := 0
		for _, osd := range osds {
			if osd != crush.None {
				found++
			}
		}
		if got := strconv.Itoa(found) + " of " + strconv.Itoa(len(osds)); err != nil || got != want {
			t.Errorf("%s: %s (%v), want %s", steps, got, err, want)
		}
	}
}

// TestWhatNewerReleasesAddIsKept edits a map that ends with tunables of a future release.
func TestWhatNewerReleasesAddIsKept(t *testing.T) {
	for _, name := range []string{"tentacle.bin", "reef.bin"} {
		data, newer := recorded(t, name), []byte("tunables to come")
		if name == "reef.bin" { // this map ends before the MSR tunables
			data = append(data, 7, 0, 0, 0, 9, 0, 0, 0)
		}
		m, err := crush.Parse(slices.Concat(data, newer))
		if err != nil {
			t.Fatal(err)
		}
		m = m.Clone()
		if err := m.SetItemWeight(0, 3*crush.One); err != nil {
			t.Fatal(err)
		}
		if err := m.Rebuild(); err != nil {
			t.Fatal(err)
		}
		got, err := m.Binary()
		if err != nil {
			t.Fatal(err)
		}
		if want := slices.Concat(data[len(data)-8:], newer); !bytes.HasSuffix(got, want) {
			t.Errorf("%s ends with %x, want %x", name, got[len(got)-24:], want)
		}
	}
}

// TestMapsMadeByCodeHaveTheDefaultsOfMSRRules builds a map as a program that predates MSR rules would.
func TestMapsMadeByCodeHaveTheDefaultsOfMSRRules(t *testing.T) {
	m := &crush.Map{Tunables: crush.Tunables{ChooseTotalTries: 50}, Types: []crush.Type{{ID: 0, Name: "osd"}}}
	data, err := m.Binary()
	if err != nil {
		t.Fatal(err)
	}
	got, err := crush.Parse(data)
	if err != nil || got.Tunables.MSRDescents != 100 || got.Tunables.MSRCollisionTries != 100 {
		t.Errorf("%+v (%v)", got.Tunables, err)
	}
	if text, err := m.Text(); err != nil || strings.Contains(text, "msr") {
		t.Errorf("%v\n%s", err, text)
	}
}
