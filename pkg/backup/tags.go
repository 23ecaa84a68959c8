package backup

import (
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Each of Holdfast's snapshots has one of these tags. Older versions know only the first.
const (
	tagFormat  = "holdfast=1" // changes only if older versions could not restore the backup
	tagPending = "holdfast=pending"
	tagReceipt = "holdfast=receipt"
)

const (
	tagComplete  = "complete"
	tagScheduled = "scheduled"
	tagRaw       = "raw"
	tagEmpty     = "empty"
	tagCommands  = "commands"
	tagLinks     = "links.listed"
	// receiptFor names the tag that has the ID of a receipt's snapshot.
	receiptFor = "for"
)

func tag(name, value string) string { return name + "=" + url.QueryEscape(value) }

func numberTag[N ~int64](name string, n N) string {
	return name + "=" + strconv.FormatInt(int64(n), 10)
}

// ruleTag avoids the escaping of a rule's commas, for people who read the tags.
func ruleTag(name string, r retention.Rule) string {
	return name + "=" + strings.ReplaceAll(r.String(), ",", "+")
}

type tagList []string

func (l *tagList) add(wanted bool, tag string) {
	if wanted {
		*l = append(*l, tag)
	}
}

// tags returns the tags that describe the volume.
func (b Backup) tags() []string {
	v := b.Volume
	tags := tagList{tag("volume", v.Name), tag("type", v.Type), numberTag("bytes", v.Bytes), tag("cluster", v.Cluster)}
	tags.add(v.Lineage != "", tag("lineage", v.Lineage))
	tags.add(v.Raw, tagRaw)
	tags.add(v.Filesystem != "", tag("fs", v.Filesystem))
	tags.add(!v.Snapshots.IsZero(), ruleTag("snapshots", v.Snapshots))
	tags.add(!v.Backups.IsZero(), ruleTag("backups", v.Backups))
	tags.add(b.Scheduled, tagScheduled)
	for _, name := range slices.Sorted(maps.Keys(v.Parameters)) {
		tags.add(true, tag("parameter."+url.QueryEscape(name), v.Parameters[name]))
	}
	tags.add(v.Target.Name != "", tag("target", v.Target.Name))
	tags.add(v.Target.Repository != "", tag("target.repository", v.Target.Repository))
	tags.add(v.Options.At != 0, "at="+v.Options.At.String())
	tags.add(v.Options.BandwidthLimit != 0, numberTag("bandwidth", v.Options.BandwidthLimit))
	for _, pattern := range v.Options.Exclude {
		tags.add(true, tag("exclude", pattern))
	}
	tags.add(v.Commands, tagCommands)
	tags.add(v.Mirror != "", tag("mirror", v.Mirror))
	tags.add(v.Claim.Request != "", tag("claim.request", v.Claim.Request))
	for _, mode := range v.Claim.AccessModes {
		tags.add(true, tag("claim.mode", mode))
	}
	for _, name := range slices.Sorted(maps.Keys(v.Claim.Labels)) {
		tags.add(true, tag("claim.label", name+"="+v.Claim.Labels[name]))
	}
	if v.Share != nil {
		text, _ := json.Marshal(v.Share) // it has only names, numbers and addresses
		tags.add(true, tag("share", string(text)))
	}
	return tags
}

// resultTags returns the tags that are known only after the data has been saved.
func (b Backup) resultTags() []string {
	tags := tagList{numberTag("files", *b.FileCount), numberTag("size", *b.FileBytes)}
	tags.add(b.Empty, tagEmpty)
	tags.add(b.snapshot != "", tag("snapshot", b.snapshot))
	tags.add(b.traits.holes > 0, numberTag("holes", b.traits.holes))
	tags.add(b.traits.links > 0, numberTag("links.special", b.traits.links))
	tags.add(b.traits.lostLinks > 0, numberTag("links.changed", b.traits.lostLinks))
	tags.add(b.traits.listsLinks, tagLinks)
	for _, s := range b.samples {
		tags.add(true, s.tag())
	}
	return tags
}

// parse ignores the tags that it does not know, which a user or a later version may have added.
func parse(s restic.Snapshot) Backup {
	b := Backup{ID: s.ID, Time: s.Time.UTC(), original: s.Original}
	for _, t := range s.Tags {
		name, escaped, _ := strings.Cut(t, "=")
		name, nameErr := url.QueryUnescape(name)
		if value, err := url.QueryUnescape(escaped); err == nil && nameErr == nil {
			b.Volume.readTag(name, value)
			b.readTag(name, value)
		}
	}
	return b
}

// number returns 0 for a text that is not a number.
func number[N ~int64](text string) N {
	n, _ := strconv.ParseInt(text, 10, 64)
	return N(n)
}

func (b *Backup) readTag(name, value string) {
	switch name {
	case tagScheduled:
		b.Scheduled = true
	case tagEmpty:
		b.Empty = true
	case "files":
		b.FileCount = new(number[int64](value))
	case "size":
		b.FileBytes = new(number[storage.Bytes](value))
	case "snapshot":
		b.snapshot = value
	case "holes":
		b.traits.holes = number[storage.Bytes](value)
	case "links.special":
		b.traits.links = number[int64](value)
	case "links.changed":
		b.traits.lostLinks = number[int64](value)
	case tagLinks:
		b.traits.listsLinks = true
	case "sample":
		b.samples = append(b.samples, parseSample(value))
	}
}

// readTag leaves out a wrong rule or option, because the data can be restored without it.
func (v *Volume) readTag(name, value string) {
	texts := map[string]*string{
		"volume": &v.Name, "type": &v.Type, "cluster": &v.Cluster, "lineage": &v.Lineage, "fs": &v.Filesystem, "target": &v.Target.Name,
		"target.repository": &v.Target.Repository, "claim.request": &v.Claim.Request, "mirror": &v.Mirror,
	}
	if field := texts[name]; field != nil {
		*field = value
	}
	switch name {
	case tagRaw:
		v.Raw = true
	case tagCommands:
		v.Commands = true
	case "bytes":
		v.Bytes = number[storage.Bytes](value) // a restore refuses the size 0
	case "snapshots":
		v.Snapshots, _ = retention.Parse(strings.ReplaceAll(value, " ", ","))
	case "backups":
		v.Backups, _ = retention.Parse(strings.ReplaceAll(value, " ", ","))
	case "at":
		v.Options.At, _ = retention.ParseTimeOfDay(value)
	case "bandwidth":
		v.Options.BandwidthLimit = number[storage.Bytes](value)
	case "exclude":
		v.Options.Exclude = append(v.Options.Exclude, value)
	case "share":
		if json.Unmarshal([]byte(value), &v.Share) != nil {
			v.Share = nil
		}
	case "claim.label":
		if v.Claim.Labels == nil {
			v.Claim.Labels = map[string]string{}
		}
		key, text, _ := strings.Cut(value, "=")
		v.Claim.Labels[key] = text
	case "claim.mode":
		v.Claim.AccessModes = append(v.Claim.AccessModes, value)
	}
	if parameter, ok := strings.CutPrefix(name, "parameter."); ok {
		if v.Parameters == nil {
			v.Parameters = map[string]string{}
		}
		v.Parameters[parameter] = value
	}
}
