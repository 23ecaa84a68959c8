// Package control has no code. Its subfolders hold what machines and Kubernetes both run: the node agent, the coordinators, the rules for
// administering Ceph (admin), restarts and repairs (rollout), plans for pools and data movement, and notifications.
package control
