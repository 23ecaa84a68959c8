package notify

import (
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

func warning(code codes.Code, ceph, message, action string) health.Check {
	return health.Check{Code: string(code), Ceph: ceph, Severity: health.Warn, Message: message, Action: action}
}

func withFailedOSDs(names string, checks ...health.Check) Source {
	s := Source{Name: ClusterSource, Checks: checks, FailedOSDs: map[string]string{}}
	for name := range strings.FieldsSeq(names) {
		s.FailedOSDs[name] = name + " is down (disk sdb)"
	}
	return s
}

func TestOneDeadOSDCausesOneMessageThatNamesTheDisk(t *testing.T) {
	down, degraded := warning(codes.OSDDown, "OSD_DOWN", "1 osds down", "wait"), warning(codes.DataDegraded, "PG_DEGRADED", "9 pgs", "wait")
	dead := warning(codes.OSDDiskDead, "", "osd.1 is down: the disk with serial number WD-1 cannot be read", "replace WD-1")
	simulate(t, func(w *world) {
		w.run(while, withFailedOSDs("osd.1", dead, down, degraded))
		if m := w.got("a", osdDown)[0]; !strings.Contains(m.Title, "WD-1") || m.Next != "replace WD-1" {
			w.t.Errorf("%+v", m)
		}
		w.run(time.Hour, withFailedOSDs("osd.1", dead, degraded)) // Ceph has marked the OSD out
		w.run(time.Hour, withFailedOSDs("osd.1"))
		w.got("a")
		for range 2 { // a second OSD fails and returns
			w.run(while, withFailedOSDs("osd.1 osd.2", down, degraded))
			if m := w.got("a", "worse HF-OSD-DOWN")[0]; !strings.Contains(m.body(), "osd.2 is down (disk sdb)") {
				w.t.Errorf("%+v", m)
			}
			w.run(7*time.Hour, withFailedOSDs("osd.1"))
		}
		w.run(7*time.Hour, cluster())
		w.got("a", osdCleared)
	})
}

func TestADeadDiskThatIsFoundLaterIsAnnouncedButTheRecoveryIsNot(t *testing.T) {
	down, degraded := warning(codes.OSDDown, "OSD_DOWN", "2 osds down", ""), warning(codes.DataDegraded, "PG_DEGRADED", "9 pgs", "")
	simulate(t, func(w *world) {
		w.run(while, withFailedOSDs("osd.1 osd.2", down, degraded))
		w.run(while, withFailedOSDs("osd.2", down, degraded, warning(codes.OSDDiskDead, "", "osd.2 is down: WD-1 is gone", "replace WD-1")))
		if m := w.got("a", osdDown, "worse HF-OSD-DOWN")[1]; m.Next != "replace WD-1" {
			w.t.Errorf("%+v", m)
		}
		w.run(10*time.Minute, withFailedOSDs("", degraded, warning(codes.DaemonCrashloop, "", "osd.2 exited 9 times", "")))
		w.got("a", osdCleared)
		w.run(while, withFailedOSDs("", degraded))
		w.got("a", "problem HF-DATA-DEGRADED")
	})
}

func TestADeferredRecipientGetsTheMailLaterAndDelaysNoOther(t *testing.T) {
	var o outbox
	now := time.Now()
	deferral := partialDelivery{error: errors.New("greylisted"), deferred: []string{"<b@example.org>"}}
	o.add(Message{ID: "first", Time: now})
	o.record(now, deferral)
	if _, due := o.due(now); due || !o.status(Target{}).Failing {
		t.Errorf("%+v", o)
	}
	o.add(Message{ID: "second", Time: now})
	if m, due := o.due(now); !due || m.ID != "second" {
		t.Fatalf("%+v", o)
	}
	o.record(now, nil)
	if m, _ := o.due(now.Add(time.Minute)); m.ID != "first" || !slices.Equal(m.OnlyTo, deferral.deferred) {
		t.Fatalf("%+v", o)
	}
	o.record(now.Add(2*maxDeferral), deferral)
	if len(o.Queue) > 0 || !o.status(Target{}).Failing {
		t.Errorf("%+v", o)
	}
}

func TestARetryForADeferredRecipientDoesNotHideARefusedOne(t *testing.T) {
	var o outbox
	now := time.Now()
	o.add(Message{Time: now})
	o.record(now, partialDelivery{error: errors.New("a is unknown, b is greylisted"), deferred: []string{"b"}, lost: true})
	o.record(now, errors.New("connection refused"))
	o.record(now, nil)
	if s := o.status(Target{}); !s.Failing || s.Queued > 0 || s.Error != "a is unknown, b is greylisted" {
		t.Errorf("%+v", s)
	}
	o.add(Message{Time: now})
	o.record(now, nil)
	if o.status(Target{}).Failing {
		t.Errorf("a mail has reached all recipients: %+v", o)
	}
}

func TestARetriedMailIsMarkedAsDelayed(t *testing.T) {
	var target Target
	target.From, target.To = "a@example.org", []string{"b@example.org"}
	letter, err := composeMail(target, Message{Title: "t", OnlyTo: []string{"b"}})
	if err != nil {
		t.Fatal(err)
	}
	if subject := letter.GetGenHeader("Subject")[0]; !strings.HasSuffix(subject, "(delayed) t") {
		t.Error(subject)
	}
}

func TestAFailedOSDHidesNoOtherProblem(t *testing.T) {
	simulate(t, func(w *world) {
		w.run(while, withFailedOSDs("osd.1", warning(codes.DaemonCrashloop, "", "csi exited 3 times", ""),
			warning(codes.DaemonCrashloop, "", "osd.1 exited 3 times", ""), warning(codes.DataUnavailable, "PG_AVAILABILITY", "inactive", "")))
		w.got("a", "problem HF-DAEMON-CRASHLOOP", "problem HF-DATA-UNAVAILABLE", osdDown)
	})
}

func TestAProblemThatBecameAnotherOneDoesNotClear(t *testing.T) {
	simulate(t, func(w *world) {
		w.run(while, cluster(codes.PoolNearFull))
		w.run(time.Hour, cluster(codes.PoolFull))
		w.got("a", "problem HF-POOL-NEARFULL", "problem HF-POOL-FULL")
		w.run(while, cluster(codes.PoolFull, codes.PoolNearFull)) // another pool
		w.got("a", "problem HF-POOL-NEARFULL")
	})
}

func TestAnAgentThatStopsReportingCausesAMessage(t *testing.T) {
	simulate(t, func(w *world) {
		w.run(while, source("node n1", codes.DiskFailing))
		w.run(time.Hour, silentNode("n1", time.Now()))
		w.run(while, source("node n1", codes.DiskFailing))
		w.got("a", "problem HF-DISK-FAILING", "problem HF-DAEMON-DOWN", "cleared HF-DAEMON-DOWN")
	})
}

func TestAPartlyDeliveredMailIsReportedAndNotRepeated(t *testing.T) {
	simulate(t, func(w *world) {
		w.names, w.partly = []string{"a", "b"}, true
		w.run(time.Hour, cluster(codes.OSDDown))
		w.restart()
		w.run(time.Hour, cluster(codes.OSDDown))
		w.got("a", osdDown)
		w.got("b", osdDown, "problem HF-NOTIFY-FAILING")
		if list, _ := w.Statuses(); !list[0].Failing || list[0].Queued > 0 || list[0].Delivered.IsZero() {
			w.t.Errorf("%+v", list[0])
		}
	})
}

func TestAHeartbeatIsRegularAndGetsNoMessages(t *testing.T) {
	simulate(t, func(w *world) {
		w.names, w.kind = []string{"a", "b"}, Heartbeat
		w.run(time.Hour, cluster(codes.OSDDown))
		if beats := len(*w.sent["a"]); beats != 60 || w.saves > 20 {
			w.t.Errorf("%d requests and %d saves in an hour", beats, w.saves)
		}
		w.down = true
		w.run(90*time.Second, cluster(codes.OSDDown))
		if list, _ := w.Statuses(); list[0].Failing {
			w.t.Error("two failed requests make the target fail")
		}
		w.run(while, cluster(codes.OSDDown))
		w.down = false
		w.run(while, cluster(codes.OSDDown))
		w.got("b", osdDown, "problem HF-NOTIFY-FAILING", "cleared HF-NOTIFY-FAILING")
	})
}

func TestAGapIsReportedOnce(t *testing.T) {
	simulate(t, func(w *world) {
		w.ReportGap("the supervisor was not running", "for an hour")
		w.run(while)
		w.got("a", "gap HF-SUPERVISOR-DOWN")
	})
}

func TestTheNameForEHLOIsFullyQualifiedOrAnAddress(t *testing.T) {
	for _, test := range [][3]string{
		{"nas.example.org", "192.0.2.1", "nas.example.org"}, {"nas", "192.0.2.1", "[192.0.2.1]"},
		{"operator-5d9", "2001:db8::1", "[IPv6:2001:db8::1]"}, {"my_nas.lan", "192.0.2.1", "[192.0.2.1]"},
	} {
		if got := helloName(test[0], &net.TCPAddr{IP: net.ParseIP(test[1]), Port: 1}); got != test[2] {
			t.Errorf("%v: got %s", test, got)
		}
	}
}
