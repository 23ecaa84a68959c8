package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// ticks is the number of clock ticks per second. Linux exposes USER_HZ to programs, which is 100 on every architecture that Go supports.
const ticks = 100

// cpuTime returns the CPU seconds used by this process and by the processes of the cluster in dir. Unlike rates, this figure is barely
// affected by other load on the machine.
func cpuTime(dir string) float64 {
	var used float64
	paths, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range paths {
		line, err := os.ReadFile(path)
		if err != nil {
			continue
		}
		own := filepath.Base(filepath.Dir(path)) == strconv.Itoa(os.Getpid())
		if !own && !strings.Contains(string(line), dir+"/") {
			continue
		}
		stat, err := os.ReadFile(filepath.Join(filepath.Dir(path), "stat"))
		if err != nil {
			continue // it has exited
		}
		used += statTime(string(stat))
	}
	return used
}

// statTime returns utime plus stime, fields 14 and 15 of /proc/PID/stat (proc(5)). The second field, the program's name in parentheses, may
// contain spaces.
func statTime(stat string) float64 {
	fields := strings.Fields(stat[strings.LastIndex(stat, ")")+1:])
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.ParseFloat(fields[11], 64)
	system, _ := strconv.ParseFloat(fields[12], 64)
	return (user + system) / ticks
}
