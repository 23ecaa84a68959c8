package command

import "syscall"

// ownProcessGroup puts a program in its own process group, so that a console's Ctrl-C does not reach it.
func ownProcessGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}
