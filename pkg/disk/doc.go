// Package disk takes the inventory of a node's block devices. For each device it reports the identity, the contents, whether it is free
// and, if not, all the reasons.
//
// It fails closed: a disk is only free if every check could be run and passed. It never writes, except in Wipe, which requires a token that
// names the disk. It must not import an adapter other than pkg/partition. DESIGN.md explains the decisions.
package disk
