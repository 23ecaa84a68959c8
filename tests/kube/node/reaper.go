package node

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
)

// reaper starts the node's services and waits for all children of the init process, including adopted orphans. No other code in this
// process may wait for a child.
type reaper struct {
	mu      sync.Mutex // held while a child starts, so that its exit cannot be missed
	ends    map[int]func()
	signals chan os.Signal
	done    chan struct{}
}

func newReaper() *reaper {
	r := &reaper{ends: map[int]func(){}, signals: make(chan os.Signal, 1), done: make(chan struct{})}
	signal.Notify(r.signals, syscall.SIGCHLD)
	go func() {
		defer close(r.done)
		for range r.signals {
			r.reap()
		}
	}()
	return r
}

func (r *reaper) close() {
	signal.Stop(r.signals)
	close(r.signals)
	<-r.done
}

func (r *reaper) reap() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for {
		pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
		if err == syscall.EINTR {
			continue
		}
		if pid <= 0 {
			return
		}
		if end := r.ends[pid]; end != nil {
			delete(r.ends, pid)
			end()
		}
	}
}

// start starts a service with its output in LogDir/NODE-NAME.log. When the service exits, its name is sent to ended.
func (r *reaper) start(config Config, name string, argv []string, ended chan<- string) error {
	path := filepath.Join(config.LogDir, config.Name+"-"+name+".log")
	log, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("open log of %s: %w", name, err)
	}
	defer log.Close()
	r.mu.Lock()
	defer r.mu.Unlock()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}
	r.ends[cmd.Process.Pid] = func() { ended <- name }
	if err := cmd.Process.Release(); err != nil {
		return fmt.Errorf("let go of %s: %w", name, err)
	}
	return nil
}
