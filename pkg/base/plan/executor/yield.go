package executor

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Yield slows copying down in favour of clients. While client latency exceeds Target, each measurement halves the rate limit. Otherwise
// each measurement raises the limit by a twentieth of its maximum (Yield.Most). The limit therefore falls within seconds and recovers
// within half a minute.
type Yield struct {
	Target time.Duration
	// Most and Least set the upper and lower bounds of the limit, in bytes per second. Least must be above 0, so that a plan finishes.
	Most, Least storage.Bytes

	currentLimit storage.Bytes
}

// Next returns the limit in bytes per second after a measurement. A latency of 0 means that the clients were idle.
func (y *Yield) Next(latency time.Duration) storage.Bytes {
	switch {
	case y.currentLimit == 0:
		y.currentLimit = y.Most
	case latency > y.Target:
		y.currentLimit = max(y.Least, y.currentLimit/2)
	default:
		y.currentLimit = min(y.Most, y.currentLimit+y.Most/20)
	}
	return y.currentLimit
}

// Tighter returns the lower of two limits, where 0 means no limit.
func Tighter(a, b storage.Bytes) storage.Bytes {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}
