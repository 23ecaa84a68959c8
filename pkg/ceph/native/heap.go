package native

/*
#include <malloc.h>

// glibc makes up to eight heaps for each processor (mallopt(3), M_ARENA_MAX). librados and librbd free
// on other threads than they allocate on, so each of them stays filled with holes, and the process grows
// with the calls that were ever under way at once. The number is settled when a second thread first
// asks for memory, which is before any of Go's code runs.
__attribute__((constructor)) static void limit_arenas(void) { mallopt(M_ARENA_MAX, 2); }
*/
import "C"

import (
	"sync/atomic"
	"time"
)

// trimAfter is the delay between a call and the release of free memory. A trim takes milliseconds, so all calls within the delay share a
// single trim.
const trimAfter = 10 * time.Second

// trimming is true while a trim is scheduled.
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
