// Package supervisor runs a cluster, or one machine's part of it, with Ceph's and Holdfast's daemons as supervised child processes.
// Startup is a list of idempotent steps (Check, Do, Verify), so it can be interrupted at any point and resumed. The children run in their
// own sessions, survive the supervisor, and are found again when it restarts.
// Invariant: a directory has at most one supervisor (a lock on DIR/run/lock).
// It reaches the agent, the coordinators and the CSI services only through their sockets.
package supervisor
