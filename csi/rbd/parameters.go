package rbd

import (
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/parameter"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// features maps each supported image feature to the feature that it requires (`rbd help create`, librbd's create checks).
var features = map[string]string{
	"layering": "", "exclusive-lock": "", "deep-flatten": "",
	"object-map": "exclusive-lock", "fast-diff": "object-map",
}

// Limits of an image's layout (Ceph: doc/man/8/rbd.rst: an object is 4 KiB to 32 MiB).
const (
	minObject     = 4 * storage.KiB
	maxObject     = 32 * storage.MiB
	defaultObject = 4 * storage.MiB
)

// rules returns the rules for the StorageClass parameters. A parameter uses ceph-csi's name if it has the same meaning.
func rules() parameter.Rules {
	size := parameter.Rule{Want: "a size in bytes, or with a unit such as 4MiB", OK: func(v string) bool {
		n, err := storage.ParseBytes(v)
		return err == nil && n > 0
	}}
	return parameter.Rules{
		"clusterID": parameter.Any("a clusterID from the cluster map"),
		"pool":      parameter.Any("the name of an RBD pool"),
		"dataPool":  parameter.Any("the name of a pool for data (it may be erasure coded)"),
		"imageFeatures": {
			Want: "a comma separated list of layering, exclusive-lock, object-map, fast-diff, deep-flatten, including the features that " +
				"they depend on", OK: validFeatures,
		},
		"imageFormat":  parameter.OneOf("2"), // the only format that Ceph still creates; Rook's classes name it
		"mounter":      parameter.OneOf("auto", "krbd", "fuse-loop"),
		"mapOptions":   parameter.Any("krbd map options"),
		"unmapOptions": parameter.Any("krbd unmap options"),
		"mkfsOptions":  parameter.Any("arguments for mkfs"),
		"stripeUnit":   size,
		"objectSize":   size,
		"stripeCount": {Want: "a positive integer", OK: func(v string) bool {
			n, err := strconv.ParseUint(v, 10, 32)
			return err == nil && n > 0
		}},
		"encrypted":       parameter.OneOf("true", "false"),
		"encryptionKMSID": parameter.Any("the id of a KMS in kms.json, or \"secret\""),
	}
}

func validFeatures(list string) bool {
	names := split(list)
	for _, name := range names {
		needs, known := features[name]
		if !known || needs != "" && !slices.Contains(names, needs) {
			return false
		}
	}
	return len(names) > 0
}

func split(list string) []string {
	var names []string
	for name := range strings.SplitSeq(list, ",") {
		if name = strings.TrimSpace(name); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// Check validates the parameters without a cluster.
func (b *Backend) Check(parameters map[string]string) error {
	if err := refuseJournaling(parameters); err != nil {
		return err
	}
	if err := rules().Check(parameters); err != nil {
		return err
	}
	if parameters["pool"] == "" {
		return fault.New(fault.Invalid, `parameter "pool" is missing: set it to the RBD pool for the volumes`)
	}
	_, err := specOf(parameters)
	return err
}

// refuseJournaling refuses the journaling feature. librbd 16.2 crashes the whole process (a segmentation fault in tp_librbd_journ) when it
// removes a journaled image whose creation was interrupted. Only rbd-mirror needs a journal.
func refuseJournaling(parameters map[string]string) error {
	if slices.Contains(split(parameters["imageFeatures"]), "journaling") {
		return fault.New(fault.Invalid, `parameter "imageFeatures": journaling is not supported; remove that feature. Only mirroring needs it, `+
			"which this driver does not support. Deleting a partly created image with a journal crashes Ceph's library, which would interrupt the "+
			"service for all volumes")
	}
	return nil
}

// specOf returns the image layout that the parameters request, without its size.
func specOf(parameters map[string]string) (ceph.ImageSpec, error) {
	size := func(name string) storage.Bytes {
		n, _ := storage.ParseBytes(parameters[name]) // already validated by rules; a missing parameter yields 0
		return n
	}
	count, _ := strconv.ParseUint(parameters["stripeCount"], 10, 32)
	spec := ceph.ImageSpec{
		DataPool: parameters["dataPool"], Features: split(parameters["imageFeatures"]),
		ObjectSize: size("objectSize"), StripeUnit: size("stripeUnit"), StripeCount: count,
	}
	object := spec.ObjectSize
	if object == 0 {
		object = defaultObject
	}
	switch {
	case object&(object-1) != 0 || object < minObject || object > maxObject:
		return spec, parameter.Refuse("objectSize", parameters["objectSize"], "a power of two from 4KiB to 32MiB")
	case (spec.StripeUnit == 0) != (spec.StripeCount == 0):
		return spec, fault.New(fault.Invalid, `parameters "stripeUnit" and "stripeCount" must be set together`)
	case spec.StripeUnit > 0 && object%spec.StripeUnit != 0:
		return spec, parameter.Refuse("stripeUnit", parameters["stripeUnit"], "a size that divides the object size of "+object.String())
	}
	return spec, nil
}
