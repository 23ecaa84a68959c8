package web

import (
	"net/http"
	"regexp"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health"
)

func TestTheVerdictOnTheKoreanPageIsKorean(t *testing.T) {
	s, englishWords := fineSite(t), regexp.MustCompile(`[a-z]+ [a-z]+|`+missingMark)
	for _, key := range []health.Key{
		health.DataUnknown, health.DataNone, health.DataDamaged, health.DataOneCopy, health.DataDegraded, health.DataSafe,
		health.WritesUnknown, health.WritesRefused, health.WritesWait, health.WritesStalled, health.WritesRBDOnly, health.WritesWork,
		health.SpareUnknown, health.SpareNone, health.SpareOSDs,
	} {
		o := fineCluster(t)
		o.Verdict.Findings = []health.Finding{{Key: key, Text: "state: an english sentence", Args: health.Args{Disks: []string{"sda"}}}}
		v := &view{state: &state{Overview: &o}, server: s.Server, language: s.languages[korean]}
		if f := v.HealthView().Findings()[0]; englishWords.MatchString(f.Question + f.Word + f.Detail) {
			t.Errorf("%s: %+v", key, f)
		}
	}
}

func TestFrozenOSDsAreNotShownAsUp(t *testing.T) {
	o := fineCluster(t)
	o.Verdict.Findings = []health.Finding{{Key: health.WritesStalled}}
	s := newSite(t, example{Overview: o})
	wantResponse(t, s.request("cluster", nil, "Cookie", s.logIn(Admin)), http.StatusOK, `class="banner bad"`, `class="is-unknown"`,
		`!class="is-fine"`)
}

func TestWhatIfPromisesOnlyWhatIsTrue(t *testing.T) {
	const four, two = "4000000000000", "2000000000000"
	s := fineSite(t)
	for query, want := range map[string]string{
		"have=" + four + "&have=" + four + "&have=" + four + "&add=" + four + "&tolerance=2": "!stays in use",
		"have=" + four + "&have=" + four + "&add=" + two:                                     "!about less than",
		"have=" + four + "&have=" + four + "&add=" + four:                                    "stays in use",
	} {
		wantResponse(t, s.request("what-if?"+query, nil, "Cookie", s.logIn(Admin)), http.StatusOK, want)
	}
}
