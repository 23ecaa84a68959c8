package devicesets

import (
	"cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// describe reports the OSDs that are being created, and the parts of the spec and the claims that have no effect.
func (p *pass) describe() {
	starting := filter(p.claims.OSDs, func(o *OSD) bool { return o.IsNew() || o.entry != nil && !o.hasRun() && !o.isLeaving() })
	starting = filter(starting, func(o *OSD) bool { _, exists := findSet(p.Sets, o.Set); return exists })
	if len(starting) > 0 {
		p.Creating = "OSDs are being created on the claims " + plural.List(claimNames(starting), maxNamed)
	}
	p.warnAbout(p.claims.Foreign, "they belong to an earlier Ceph cluster and are not used: delete them if its data is not needed")
	p.warnAboutOSDs(p.claims.OSDs, func(o *OSD) bool { return o.UUID == "" }, "the operator has not created them, and does not format them: "+
		"set the annotation "+annotationUUID+" to the UUID of each one's OSD, or remove the label "+pods.LabelDeviceSet)
	p.warnAboutOSDs(p.claims.OSDs, func(o *OSD) bool { return o.UUID != "" && o.isUnknown() },
		"Ceph does not have their OSDs: to replace them, annotate them with "+annotationRemove+"=yes")
	p.warnAboutOSDs(p.claims.OSDs, func(o *OSD) bool { _, exists := findSet(p.Sets, o.Set); return !exists && !o.isLeaving() },
		"their set is not in the spec, and their OSDs are kept: to remove them, list the set with count: 0")
	for _, set := range p.Sets {
		if set.TuneDeviceClass || set.TuneFastDeviceClass {
			p.Warnings = append(p.Warnings, set.Name+": tuneDeviceClass and tuneFastDeviceClass are ignored: set options in spec.cephConfig")
		}
		members := filter(p.membersOf(set), func(o *OSD) bool { return o.Data != nil && o.entry != nil && !o.isLeaving() })
		set.Encrypted = set.Encrypted || p.Encrypt
		for _, field := range creationFields(set) {
			p.warnAboutOSDs(members, field.differs, "the change of "+field.name+" applies only to new OSDs: to replace these, add another set, "+
				"and lower the count of "+set.Name)
		}
		size, _ := sizesOf(set)
		p.warnAboutOSDs(members, func(o *OSD) bool { return o.hasRun() && requested(o.Data) > size && o.resize().Phase == phaseNone },
			"they request more than the template of "+set.Name+": raise its size to use that space, or lower the request of a claim "+
				"whose volume has not grown")
		if len(p.membersOf(set)) <= set.Count {
			p.warnAboutOSDs(members, func(o *OSD) bool { return o.isChosen() && o.isUp() },
				"their OSDs are up, so the annotation "+annotationRemove+" takes effect only with a lower count")
			p.warnAboutOSDs(members, func(o *OSD) bool { return o.isGone() && o.isUp() },
				"they were deleted, and their OSDs are lost at the next restart: lower the count to move the data first")
		}
	}
}

// creationField is a setting that an existing OSD cannot change.
type creationField struct {
	name    string
	differs func(*OSD) bool
}

func creationFields(set v1alpha1.DeviceSet) []creationField {
	data, db := set.Templates()
	return []creationField{
		{"encrypted", func(o *OSD) bool { return o.Devices().Encrypted != set.Encrypted }},
		{"portable", func(o *OSD) bool { return !o.IsNew() && o.isPortable() != set.Portable }},
		{annotationClass, func(o *OSD) bool { return o.annotation(annotationClass) != data.Metadata.Annotations[annotationClass] }},
		{"storageClassName", func(o *OSD) bool {
			return data.Spec.StorageClassName != nil && *data.Spec.StorageClassName != *cmp.Or(o.Data.Spec.StorageClassName, new(""))
		}},
		{"the metadata template", func(o *OSD) bool { return (db == nil) != (o.DB == nil) || db != nil && sizeOf(*db) < granted(o.DB) }},
	}
}

func (p *pass) warnAboutOSDs(osds []*OSD, is func(*OSD) bool, text string) {
	p.warnAbout(claimNames(filter(osds, is)), text)
}

func (p *pass) warnAbout(claims []string, text string) {
	if len(claims) > 0 {
		p.Warnings = append(p.Warnings, "claims "+plural.List(claims, maxNamed)+": "+text)
	}
}
