package native

/*
#include <malloc.h>

// glibc creates up to eight heaps per processor (mallopt(3), M_ARENA_MAX). librados and librbd allocate memory on one thread and free it on
// another, so every heap becomes fragmented, and the process keeps the size that its peak number of concurrent calls needed. The limit must
// be set in a C constructor: glibc fixes it when a second thread first allocates, which is before any Go code runs.
//
// Buffers of whole objects get mappings of their own. By default, glibc raises that threshold to the largest buffer that was freed, and the
// heaps then grow to several times the data in flight.
__attribute__((constructor)) static void limit_heaps(void) {
	mallopt(M_ARENA_MAX, 2);
	mallopt(M_MMAP_THRESHOLD, 2 << 20);
	mallopt(M_TRIM_THRESHOLD, 8 << 20);
}
*/
import "C"

import (
	"sync/atomic"
	"time"
)

// trimAfter is the delay between a call and the release of free memory. A trim takes milliseconds, so all calls within the delay share a
// single trim.
const trimAfter = 10 * time.Second

// trimming is set while a call of malloc_trim is scheduled.
var trimming atomic.Bool

// trimSoon schedules the release of free memory in the C heaps. On its own, glibc releases only the memory at the top of a heap
// (malloc_trim(3)). After many concurrent calls, the free memory below the top makes up most of the process's memory.
func trimSoon() {
	if trimming.CompareAndSwap(false, true) {
		time.AfterFunc(trimAfter, func() {
			trimming.Store(false)
			C.malloc_trim(0)
		})
	}
}
