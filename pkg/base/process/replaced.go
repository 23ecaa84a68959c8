package process

import (
	"fmt"
	"os"
)

// This file finds processes that still run a program file that has since been replaced, for example by an upgrade. It ignores
// processes with a different root directory, because a container has its own programs.

// Replaced describes a process that runs a replaced program.
type Replaced struct {
	PID  int
	Args []string // its command line, the program first
}

// Role returns the first argument, which selects the holdfastd service, or "" if there are no arguments.
func (p Replaced) Role() string {
	if len(p.Args) < 2 {
		return ""
	}
	return p.Args[1]
}

// Flag returns the value of a flag of the command line, written as --name VALUE or --name=VALUE; "" without it.
func (p Replaced) Flag(name string) string { return Flag(p.Args, name) }

// FindReplaced returns the processes that still run an earlier version of the file program. It omits processes that exit meanwhile.
func FindReplaced(program string) ([]Replaced, error) {
	if _, err := os.Stat(program); err != nil {
		return nil, fmt.Errorf("check the program file: %w", err)
	}
	found, err := All("/", func(p Process) bool {
		path, replaced := p.Program()
		return replaced && path == program
	})
	if err != nil {
		return nil, err
	}
	var list []Replaced
	for _, p := range found {
		list = append(list, Replaced{PID: p.PID, Args: p.Args})
	}
	return list, nil
}
