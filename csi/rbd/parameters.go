package rbd

import (
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/csi/request/parameter"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Limits of an image's layout (Ceph: doc/man/8/rbd.rst: an object is 4 KiB to 32 MiB).
const (
	minObject     = 4 * storage.KiB
	maxObject     = 32 * storage.MiB
	defaultObject = 4 * storage.MiB
)

// Check validates the parameters without a cluster.
func (b *Backend) Check(parameters map[string]string) error {
	if err := refuseJournaling(parameters); err != nil {
		return err
	}
	if err := parameter.RBD().Check(parameters); err != nil {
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
	if slices.Contains(parameter.Split(parameters["imageFeatures"]), "journaling") {
		return fault.New(fault.Invalid, `parameter "imageFeatures": journaling is not supported; remove that feature. Only mirroring needs it, `+
			"which this driver does not support. Deleting a partly created image with a journal crashes Ceph's library, which would interrupt the "+
			"service for all volumes")
	}
	return nil
}

// specOf returns the image layout that the parameters request, without its size.
func specOf(parameters map[string]string) (ceph.ImageSpec, error) {
	size := func(name string) storage.Bytes {
		n, _ := storage.ParseBytes(parameters[name]) // already validated by parameter.RBD; a missing parameter yields 0
		return n
	}
	count, _ := strconv.ParseUint(parameters["stripeCount"], 10, 32)
	spec := ceph.ImageSpec{
		DataPool: parameters["dataPool"], Features: parameter.Split(parameters["imageFeatures"]),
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
