// Package base has no code. Its subfolders hold what every subject needs and what knows nothing of Ceph: error classes, sizes and secrets,
// programs and processes, files and locks, waiting, certificates, JSON calls, and plans with their executor and journal.
package base
