package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// Signal sends a signal to the processes of a program below one of the cluster's own, such as a node or kube-apiserver.
func (c *Cluster) Signal(below, program string, signal syscall.Signal) error {
	root, err := c.firstProcess(below)
	if err != nil {
		return err
	}
	failed := fmt.Errorf("%s has no process of %s", below, program)
	files, _ := filepath.Glob("/proc/[0-9]*/comm")
	for _, file := range files {
		name, _ := os.ReadFile(file) // the process may have exited
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if strings.TrimSpace(string(name)) != program || !descendsFrom(pid, root.PID) {
			continue
		}
		if failed = syscall.Kill(pid, signal); failed != nil {
			break
		}
	}
	return failed
}

func descendsFrom(pid, ancestor int) bool {
	for pid > 1 && pid != ancestor {
		fields := statFields(pid)
		if len(fields) < 2 {
			return false
		}
		pid, _ = strconv.Atoi(fields[1])
	}
	return pid == ancestor
}
