package plural

import (
	"fmt"
	"time"
)

// Ago formats an age in the largest fitting unit.
func Ago(since, now time.Time) string {
	d := now.Sub(since)
	switch {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%d days ago", int(d/(24*time.Hour)))
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d hours ago", int(d/time.Hour))
	case d >= 2*time.Minute:
		return fmt.Sprintf("%d minutes ago", int(d/time.Minute))
	}
	return "a moment ago"
}
