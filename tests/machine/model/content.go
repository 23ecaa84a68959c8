package model

import (
	"maps"
	"math"
	"slices"
	"time"
)

const never = time.Duration(math.MaxInt64)

// write is a Write event. Its End is the last time at which it can take effect.
type write struct {
	Event

	acknowledged bool
}

// object is a volume, snapshot or backup.
type object struct {
	name   string
	shared bool
	mounts []Event

	writes  []*write
	byKey   map[string][]*write
	byValue map[string]*write

	// A copy has the content that its source had at one time between from and to. Each read reveals some of that content.
	source    *object
	from, to  time.Duration
	inherited map[string]string
}

func collectObjects(history []Event) map[string]*object {
	objects, writes := map[string]*object{}, map[string]*write{}
	for _, e := range history {
		o := objects[e.Object]
		switch e.Kind {
		case Create, Copy:
			source := objects[e.Source]
			objects[e.Object] = &object{
				name: e.Object, shared: e.Shared || source != nil && source.shared, byKey: map[string][]*write{}, byValue: map[string]*write{},
				source: source, from: e.Start, to: e.End, inherited: map[string]string{},
			}
		case Mount:
			o.mounts = append(o.mounts, e)
			o.expireWrites(e)
		case Write:
			w := &write{Event: e}
			w.End, writes[e.Value] = never, w
			o.writes, o.byKey[e.Key], o.byValue[e.Value] = append(o.writes, w), append(o.byKey[e.Key], w), w
		case Acknowledge:
			writes[e.Value].End, writes[e.Value].acknowledged = e.End, true
		default:
		}
	}
	return objects
}

// expireWrites limits the unfinished writes of other machines, which must not reach an RBD volume after this mount.
func (o *object) expireWrites(mount Event) {
	for _, w := range o.writes {
		if !o.shared && !w.acknowledged && w.Machine != mount.Machine {
			w.End = min(w.End, mount.End)
		}
	}
}

func sortedObjects(objects map[string]*object) (list []*object) {
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		list = append(list, objects[name])
	}
	return list
}

// checkReads reports the first wrong key of each read, and then the copies that mix the content of different times.
func checkReads(history []Event, objects map[string]*object) (found []Violation) {
	for _, e := range history {
		if e.Kind != Read {
			continue
		}
		o := objects[e.Object]
		for _, key := range o.keysWith(e.Content) {
			if v, wrong := o.checkValue(key, e.Content[key], e.Start, e.End); wrong {
				found = append(found, violation(v.Rule, "%s has read %s at %s: %s", e.Machine, o.name, e.Start, v.Text))
				break
			}
		}
	}
	if len(found) > 0 {
		return found
	}
	for _, o := range sortedObjects(objects) {
		if v, wrong := o.checkInstant(); wrong {
			found = append(found, v)
		}
	}
	return found
}

// keysWith returns the keys of the content, and all keys that were written to the object and its sources.
func (o *object) keysWith(content map[string]string) []string {
	keys := slices.Collect(maps.Keys(content))
	for ; o != nil; o = o.source {
		keys = slices.AppendSeq(keys, maps.Keys(o.byKey))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// checkValue checks that a key can have had a value at some time between from and to. The empty value means that the key is absent.
func (o *object) checkValue(key, value string, from, to time.Duration) (v Violation, wrong bool) {
	var newest *write // of those that were acknowledged before
	for _, w := range o.byKey[key] {
		if w.acknowledged && w.End < from && (newest == nil || w.Start > newest.Start) {
			newest = w
		}
	}
	own := o.byValue[value]
	switch {
	case own != nil && own.Key == key && own.Start > to:
		return violation(NoLoss, "%s of %s has %q, which was written later, at %s", key, o.name, value, own.Start), true
	case own != nil && own.Key == key && (newest == nil || own.End >= newest.Start):
		return v, false
	case newest != nil:
		return violation(NoLoss, "%s of %s has %q, but %q was acknowledged at %s", key, o.name, value, newest.Value, newest.End), true
	case o.source == nil:
		return violation(NoLoss, "%s of %s has %q, which nothing wrote there", key, o.name, value), value != ""
	}
	if before, known := o.inherited[key]; known {
		return violation(ExactCopies, "%s of %s has changed from %q to %q", key, o.name, before, value), before != value
	}
	o.inherited[key] = value
	v, wrong = o.source.checkValue(key, value, o.from, o.to)
	return violation(ExactCopies, "%s was copied between %s and %s: %s", o.name, o.from, o.to, v.Text), wrong
}

// checkInstant checks that a copy with some write also has all writes that were acknowledged before that one started. CephFS does not
// promise this, because each client learns of a snapshot at its own time.
func (o *object) checkInstant() (v Violation, wrong bool) {
	if o.source == nil || o.shared {
		return v, false
	}
	earliest := o.from
	for _, value := range o.inherited {
		if w := o.source.byValue[value]; w != nil {
			earliest = max(earliest, w.Start)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(o.inherited)) {
		if v, wrong = o.source.checkValue(key, o.inherited[key], earliest, o.to); wrong {
			return violation(ExactCopies, "%s has a write from %s, but %s", o.name, earliest, v.Text), true
		}
	}
	return v, false
}
