//go:build unix

package command

import "syscall"

// ownProcessGroup puts a program in its own process group, so that a terminal's Ctrl-C does not reach it.
func ownProcessGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
