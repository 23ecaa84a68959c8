package parameter

import (
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// features maps each supported image feature to the feature that it requires (`rbd help create`, librbd's create checks).
var features = map[string]string{
	"layering": "", "exclusive-lock": "", "deep-flatten": "",
	"object-map": "exclusive-lock", "fast-diff": "object-map",
}

// RBD returns the rules for the parameters of the RBD driver. A parameter uses ceph-csi's name if it has the same meaning.
func RBD() Rules {
	size := Rule{Want: "a size in bytes, or with a unit such as 4MiB", OK: func(v string) bool {
		n, err := storage.ParseBytes(v)
		return err == nil && n > 0
	}}
	return Rules{
		"clusterID": Any("a clusterID from the cluster map"),
		"pool":      Any("the name of an RBD pool"),
		"dataPool":  Any("the name of a pool for data (it may be erasure coded)"),
		"imageFeatures": {
			Want: "a comma separated list of layering, exclusive-lock, object-map, fast-diff, deep-flatten, including the features that " +
				"they depend on", OK: validFeatures,
		},
		"imageFormat":  OneOf("2"), // the only format that Ceph still creates; Rook's classes name it
		"mounter":      OneOf("auto", "krbd", "fuse-loop"),
		"mapOptions":   Any("krbd map options"),
		"unmapOptions": Any("krbd unmap options"),
		"mkfsOptions":  Any("arguments for mkfs"),
		"stripeUnit":   size,
		"objectSize":   size,
		"stripeCount": {Want: "a positive integer", OK: func(v string) bool {
			n, err := strconv.ParseUint(v, 10, 32)
			return err == nil && n > 0
		}},
		"encrypted":       OneOf("true", "false"),
		"encryptionKMSID": Any("the id of a KMS in kms.json, or \"secret\""),
	}
}

func validFeatures(list string) bool {
	names := Split(list)
	for _, name := range names {
		needs, known := features[name]
		if !known || needs != "" && !slices.Contains(names, needs) {
			return false
		}
	}
	return len(names) > 0
}

// Split returns the entries of a comma separated list.
func Split(list string) []string {
	var names []string
	for name := range strings.SplitSeq(list, ",") {
		if name = strings.TrimSpace(name); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// CephFS returns the rules for the parameters of the CephFS driver.
func CephFS() Rules {
	return Rules{
		"clusterID":          Any("a clusterID from the cluster map"),
		"fsName":             Any("the name of a CephFS file system"),
		"pool":               Any("the name of a data pool of the file system"),
		"mounter":            OneOf("auto", "kernel", "fuse"),
		"kernelMountOptions": Any("mount options of the kernel client"),
		"fuseMountOptions":   Any("options of ceph-fuse"),
		"backingSnapshot":    OneOf("true", "false"),
		"encrypted":          OneOf("false"),
	}
}

// ClosedRoot is a key of a request's metadata, which follows the prefix csi.storage.k8s.io/. With it, only root can write to the root
// directory of a new CephFS volume. It is no parameter, so that clones, backups and older controllers do not depend on it.
const ClosedRoot = "holdfast/closed-root"

// LeaveReserve is a key of a snapshot request's metadata, like ClosedRoot. With it, the request fails unless ReservedSnapshots remain below
// the volume's limit, for backups, mirrors and clones.
const (
	LeaveReserve      = "holdfast/leave-reserve"
	ReservedSnapshots = 15
)

// ErrReserved returns the error for a request with LeaveReserve.
func ErrReserved(snapshots int) error {
	return fault.New(fault.Exhausted, "the volume has %d snapshots, and the last %d are reserved for backups and mirrors: delete a snapshot",
		snapshots, ReservedSnapshots)
}
