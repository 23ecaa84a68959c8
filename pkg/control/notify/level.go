package notify

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// maxSubjects keeps the state within a ConfigMap. Further subjects are only counted.
const maxSubjects = 100

// level describes the severity of a problem. The zero value means that the problem is absent.
type level struct {
	Severity health.Level `json:"severity,omitempty"`
	Count    int          `json:"count,omitempty"` // the number of affected objects, such as disks
	// Dead counts the OSDs that are known to be down because of their disks.
	Dead     int      `json:"dead,omitempty"`
	Subjects []string `json:"subjects,omitempty"`
}

// levelOf returns a problem's level. It counts all of Ceph's checks as one, because several of them describe the same fault.
func levelOf(code string, checks []health.Check) (l level) {
	merged, counted := code == string(codes.OSDDown), min(len(checks), 1)
	for _, c := range checks {
		l.Severity = health.Worse(l.Severity, c.Severity)
		l.Subjects, counted = append(l.Subjects, c.Subjects...), max(counted, c.Count)
		if c.Ceph == "" {
			l.Count++
		}
		if isDeadDisk(c) && merged {
			l.Dead++
		}
	}
	slices.Sort(l.Subjects)
	l.Subjects = slices.Compact(l.Subjects)
	l.Count = max(l.Count, counted, len(l.Subjects))
	return l
}

// subjectsBeyond returns the subjects that another level lacks. It returns none if that level does not know all of its own.
func (l level) subjectsBeyond(other level) []string {
	if other.Count > 0 && len(other.Subjects) == 0 || len(other.Subjects) >= maxSubjects {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(l.Subjects), func(s string) bool { return slices.Contains(other.Subjects, s) })
}

func (l level) exceeds(other level) bool {
	return l.Count > other.Count || l.Dead > other.Dead || len(l.subjectsBeyond(other)) > 0 ||
		l.Count > 0 && health.Worse(l.Severity, other.Severity) != other.Severity
}

// including returns a level that neither level exceeds, in the form in which it is stored.
func (l level) including(other level) level {
	subjects := slices.Compact(slices.Sorted(slices.Values(slices.Concat(l.Subjects, other.Subjects))))
	return level{
		health.Worse(l.Severity, other.Severity), max(l.Count, other.Count), max(l.Dead, other.Dead), subjects[:min(len(subjects), maxSubjects)],
	}
}
