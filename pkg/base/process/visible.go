package process

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Visible describes a process in any container, using only the data that /proc shows to all users.
type Visible struct {
	PID  int
	Args []string
	// Apart is true if the process is in another network namespace, as most containers are. It is false if finding that out would require
	// root.
	Apart bool
}

// List returns all processes in the /proc below root, except kernel threads. If /proc hides other users' processes (hidepid), they are
// omitted.
func List(root string) ([]Visible, error) {
	proc := filepath.Join(root, "proc")
	entries, err := os.ReadDir(proc)
	if err != nil {
		return nil, fmt.Errorf("list processes: %w", err)
	}
	here, _ := os.Readlink(filepath.Join(proc, "self/ns/net"))
	var list []Visible
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		cmdline, err := os.ReadFile(filepath.Join(proc, entry.Name(), "cmdline"))
		if text := strings.TrimRight(string(cmdline), "\x00"); err == nil && text != "" {
			existing, err := os.Readlink(filepath.Join(proc, entry.Name(), "ns/net"))
			list = append(list, Visible{PID: pid, Args: strings.Split(text, "\x00"), Apart: err == nil && existing != here})
		}
	}
	return list, nil
}

// Program returns the name of the program without its directory. Some programs, such as k3s, replace their whole command line with a single
// string.
func (v Visible) Program() string {
	name, _, _ := strings.Cut(v.Args[0], " ")
	return filepath.Base(name)
}

// Flags returns the values of a flag of a command line, written as --name VALUE or --name=VALUE.
func Flags(args []string, name string) []string {
	var values []string
	for i, arg := range args {
		if value, ok := strings.CutPrefix(arg, name+"="); ok {
			values = append(values, value)
		} else if arg == name && i+1 < len(args) {
			values = append(values, args[i+1])
		}
	}
	return values
}

// Flag returns the first value of a flag, or "" if the flag is absent.
func Flag(args []string, name string) string {
	if values := Flags(args, name); len(values) > 0 {
		return values[0]
	}
	return ""
}
