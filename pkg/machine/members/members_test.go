package members

import (
	"net"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

func TestTwoMachinesMustReportAFailureOnlyWhileThreeHaveOSDs(t *testing.T) {
	var w Witnesses
	now := time.Unix(1000, 0)
	for _, step := range []struct {
		what    string
		after   time.Duration
		working []string
		want    int
	}{
		{"two machines", 0, []string{"a", "b"}, 1},
		{"a third joins", time.Second, []string{"a", "b", "c"}, 2},
		{"it fails, and the monitors still have its reports", StaleReport, []string{"a", "b"}, 2},
		{"a second fails", time.Second, []string{"a"}, 1},
		{"the second returns", time.Second, []string{"a", "b"}, 2},
		{"the reports have expired", witnessMemory, []string{"a", "b"}, 1},
	} {
		now = now.Add(step.after)
		if got := w.Needed(step.working, now); got != step.want {
			t.Errorf("%s: %d reporters, want %d", step.what, got, step.want)
		}
	}
}

func TestTheMapsAfterARescueAreComparedWithTheNewest(t *testing.T) {
	for _, c := range []struct {
		oldest, newest, fork uint64
		want                 []uint64
	}{
		{0, 0, 10, nil},
		{1, 9, 10, []uint64{9}},
		{1, 11, 10, []uint64{11}},
		{1, 30, 10, []uint64{11, 12, 30}},
		{20, 30, 10, []uint64{20, 30}},
		{1, 30, 0, []uint64{30}},
	} {
		if got := epochsToCompare(c.oldest, c.newest, c.fork); !slices.Equal(got, c.want) {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestAMachineIsRecognisedByItsOSDs(t *testing.T) {
	r := &roster.Roster{Machines: []roster.Machine{{Name: "m1"}, {Name: "m2"}, {Name: "gone", Stage: roster.Removed}}}
	p := Placement{"a": {Machine: "m1"}, "b": {Machine: "m1"}, "c": {Machine: "m2"}, "d": {Machine: "gone"}}
	for what, c := range map[string]struct {
		applicant        Applicant
		returns, refused bool
	}{
		"its name and one OSD":         {Applicant{Name: "m1", OSDs: []string{"c", "a"}}, true, false},
		"only its name":                {Applicant{Name: "m1", OSDs: []string{"other"}}, false, false},
		"a new host name":              {Applicant{Name: "debian", OSDs: []string{"a", "b"}}, false, true},
		"the user chose a new name":    {Applicant{Name: "m9", Named: true, OSDs: []string{"c"}}, false, false},
		"the machine has been removed": {Applicant{Name: "gone", OSDs: []string{"d"}}, false, false},
	} {
		if returns, err := p.Returns(r, c.applicant); returns != c.returns || (err != nil) != c.refused {
			t.Errorf("%s: %v, %v", what, returns, err)
		}
	}
}

// greeter accepts connections, and sends each the greeting.
func greeter(t *testing.T, greeting string) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = conn.Write([]byte(greeting))
			conn.Close()
		}
	}()
	return listener.Addr().String()
}

func TestAMachineWhoseOSDRespondsIsNotReplaced(t *testing.T) {
	m := roster.Machine{Name: "m1", Address: "127.0.0.1"}
	for greeting, replaceable := range map[string]bool{"ceph v2\n": false, "SSH-2.0-OpenSSH\n": true, "": true} {
		p := Placement{"a": {Machine: "m1", listens: []string{greeter(t, greeting)}}}
		if err := p.CheckReplaceable(t.Context(), m); (err == nil) != replaceable {
			t.Errorf("greeting %q: %v", greeting, err)
		}
	}
}

func TestProblemsNameTheirMachineAndOmitNotes(t *testing.T) {
	p := Problems{Causes: []health.Check{
		{Severity: health.Err, Message: "full", Action: "delete"}, {Severity: health.Info, Message: "note"},
	}}
	want := []health.Check{{
		Severity: health.Err, Message: "m2: full", Action: "on m2: delete", Machine: "m2", Subjects: []string{"machine m2"},
	}}
	if got := p.On("m2").Causes; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}
