package placement

import (
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// Place puts a running OSD into the CRUSH map with the given weight, below the given host, which is created if necessary. If host is "",
// the OSD keeps its current position; an OSD without weight may thus remain outside the tree. Place rejects an OSD that has weight in
// another host, because that OSD must be emptied first. Steps that are already done are omitted.
func (e *Editor) Place(osd crush.ItemID, host string, weight crush.Weight) error {
	if err := e.exists(osd); err != nil {
		return err
	}
	holder := e.crush.Holder(osd)
	if host == "" && holder == nil {
		if weight == 0 {
			return nil
		}
		return fault.New(fault.Invalid, "osd.%d is not under a host in the CRUSH map yet: specify a host", osd)
	}
	if holder == nil || host != "" && holder.Name != host {
		if err := e.move(osd, holder, host); err != nil {
			return err
		}
	}
	return e.Weigh(osd, weight)
}

// move puts an OSD without weight below a host. If it has no device class, it gets the most common one, and the step's description says so.
func (e *Editor) move(osd crush.ItemID, from *crush.Bucket, host string) error {
	device := crush.Device{ID: osd, Name: deviceName(osd)}
	for _, d := range e.crush.Devices {
		if d.ID == osd {
			device.Class = d.Class
		}
	}
	what := fmt.Sprintf("put %s below host %s", deviceName(osd), host)
	if device.Class == "" && e.class != "" {
		device.Class = e.class
		what += fmt.Sprintf(" as one of class %s, which most are of", e.class)
	}
	if from != nil {
		if w := from.Weights[slices.Index(from.Items, osd)]; w > 0 {
			return fault.New(fault.Precondition, "osd.%d still has weight under %s: drain it before moving it to %s", osd, from.Name, host)
		}
		if err := e.crush.Remove(osd); err != nil {
			return err
		}
	}
	to, err := e.host(host)
	if err != nil {
		return err
	}
	e.crush.Devices = slices.DeleteFunc(e.crush.Devices, func(d crush.Device) bool { return d.ID == osd })
	e.crush.AddDevice(device, to, 0)
	return e.recordGrowth("%s", what)
}

// host returns the bucket of a host. A missing one is created next to the other hosts.
func (e *Editor) host(name string) (*crush.Bucket, error) {
	kind := slices.IndexFunc(e.crush.Types, func(t crush.Type) bool { return t.Name == "host" })
	if kind < 0 {
		return nil, fault.New(fault.Precondition, "the CRUSH map has no bucket type host")
	}
	if b := e.crush.BucketNamed(name); b != nil {
		if b.Type != e.crush.Types[kind].ID {
			return nil, fault.New(fault.Invalid, "%s is not a host in the CRUSH map", name)
		}
		return b, nil
	}
	below, err := e.holderOf(e.crush.Types[kind].ID)
	if err != nil {
		return nil, err
	}
	return e.crush.AddBucket(name, e.crush.Types[kind].ID, below)
}

// Weigh sets an OSD's CRUSH weight. A reduction, including to 0, is applied last, after the data has moved (see Path).
func (e *Editor) Weigh(osd crush.ItemID, weight crush.Weight) error {
	if err := e.exists(osd); err != nil {
		return err
	}
	holder := e.crush.Holder(osd)
	if holder == nil {
		return fault.New(fault.Precondition, "osd.%d is not under a host in the CRUSH map", osd)
	}
	was := holder.Weights[slices.Index(holder.Items, osd)]
	if was == weight {
		return nil
	}
	if was > weight {
		if err := e.saveIntermediate(); err != nil {
			return err
		}
		e.last = append(e.last, describeReweight(osd, was, weight))
	} else if err := e.recordGrowth("%s", describeReweight(osd, was, weight)); err != nil {
		return err
	}
	return e.crush.SetItemWeight(osd, weight)
}

// Release removes an OSD, or a host with its contents, from the CRUSH map. The change is applied last, after the data has moved (see Path).
// The OSDs keep running without data. An item that is in no bucket is ignored. Release returns fault.Precondition if a rule refers to the
// item by name.
func (e *Editor) Release(item crush.ItemID) error {
	if e.crush.Holder(item) == nil {
		return nil
	}
	if err := e.checkUnreferenced(item); err != nil {
		return err
	}
	if err := e.saveIntermediate(); err != nil {
		return err
	}
	name := (&world{Cluster: Cluster{Crush: e.crush}}).name(int32(item))
	e.last = append(e.last, "take "+name+" out of the CRUSH map")
	return e.crush.Remove(item)
}

// MoveBucket moves a bucket, such as a host, into another existing bucket. The change is applied last (see Path), so that copies which
// would then share a failure domain move apart first. A bucket that is already there is ignored.
func (e *Editor) MoveBucket(item crush.ItemID, parent string) error {
	b, into := e.crush.Bucket(item), e.crush.BucketNamed(parent)
	if b == nil || into == nil {
		return fault.New(fault.NotFound, "the CRUSH map has no bucket with the ID %d, or no bucket %s", item, parent)
	}
	if e.crush.Holder(item) == into {
		return nil
	}
	if err := e.saveIntermediate(); err != nil {
		return err
	}
	e.last = append(e.last, "move "+b.Name+" into "+parent)
	return e.crush.MoveBucket(b, into)
}

func (e *Editor) exists(osd crush.ItemID) error {
	if osd < 0 || int(osd) >= len(e.osds.OSDs) || !e.osds.OSDs[osd].Exists {
		return fault.New(fault.NotFound, "osd.%d does not exist", osd)
	}
	return nil
}

func deviceName(osd crush.ItemID) string { return fmt.Sprintf("osd.%d", osd) }

func describeReweight(osd crush.ItemID, was, is crush.Weight) string {
	return fmt.Sprintf("osd.%d weighs %.3f instead of %.3f", osd, float64(is)/float64(crush.One), float64(was)/float64(crush.One))
}
