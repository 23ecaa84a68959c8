// Package disk takes the inventory of a node's block devices. For each device it reports the identity, the contents, whether it is free
// and, if not, all the reasons.
//
// It fails closed: a disk is only free if every check could be run and passed. It writes only in Wipe and Overwrite, which require a token
// that names the disk, and in Blank, which prepares a new device. DESIGN.md explains the decisions.
//
// Its subfolders hold everything else on a node's disks that is not Ceph's: partition tables, md, LVM and file systems, the layouts and
// stacks that combine them (raid), and virtual disks (vdisk).
package disk
