package mounts

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// flushTimeout is how long a forced stop waits for mounted volumes to write their dirty data. On a hung cluster they never finish.
const flushTimeout = 10 * time.Second

// flush syncs all mounted volumes concurrently, because programs with open files there would otherwise lose data.
func flush(mounts []string) {
	var work sync.WaitGroup
	for _, m := range mounts {
		work.Go(func() {
			fd, err := unix.Open(m, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
			if err != nil {
				return // a mount that cannot be opened cannot be flushed either
			}
			_ = unix.Syncfs(fd)
			_ = unix.Close(fd)
		})
	}
	written := make(chan struct{})
	go func() {
		work.Wait()
		close(written)
	}()
	select {
	case <-written:
	case <-time.After(flushTimeout):
	}
}
