// Package machine has no code. Its subfolders hold the platform without Kubernetes: the supervisor behind `holdfast up` and `join`, its
// API, and its parts for members, mounts, backups, shares, keys and the web page. A rule that Kubernetes also needs belongs in pkg/control.
package machine
