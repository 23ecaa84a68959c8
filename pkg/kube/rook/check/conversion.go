package check

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/kube/rook/convert"
)

// editable matches the refused fields that a user can remove from a running cluster without moving or hiding data. The conversion's own
// advice is never passed on, because it is meant for a copy of the input. In the live object, removing crushRoot would move a pool, and
// another coding chunk would break one.
var editable = regexp.MustCompile(`^spec\.(placement|resources|labels|annotations|priorityClassNames|cephConfig|cephConfigFromSecret|` +
	`dashboard|mgr|monitoring|healthCheck|disruptionManagement|mon\.count|quotas|capabilities|metadataServer|` +
	`storage\.(\w+Ratio|onlyApplyOSDPlacement|(nodes\[\d+\]\.)?device(Path)?Filter))\b|parameters\.(min_size|compression_)|^data\.config`)

var listIndex = regexp.MustCompile(`\[\d+\]`)

var (
	changesNetwork = regexp.MustCompile(`(_network|ms_\w+_mode)$`)
	// withoutAdvice matches a reason from the first colon that is not within a quoted field.
	withoutAdvice = regexp.MustCompile("^((?:[^`:]|`[^`]*`)*?)(: |, or leave it out).*")
)

// convert returns Holdfast's objects, and reports the fields that it cannot keep. A class that cannot be converted is no obstacle, because
// it stays with ceph-csi.
func (c *check) convert(converter *convert.Converter) (objects []map[string]any) {
	files, options := c.inputs()
	result, err := converter.Convert(files, options)
	all := len(files)
	for _, note := range result.Report {
		if note.Action == convert.Refused && strings.Contains(note.File, "Class ") {
			files = slices.DeleteFunc(files, func(f convert.File) bool { return f.Name == note.File })
			c.Differences = append(c.Differences, note.File+" stays with ceph-csi: "+note.Field+": "+withoutAdvice.ReplaceAllString(note.Reason,
				"$1"))
		}
	}
	if len(files) < all {
		result, err = converter.Convert(files, options)
	}
	if err != nil {
		c.refuse(Unrecognized, "Rook's resources", copyInstead, "they cannot be converted: %v", err)
	}
	said := map[string]bool{} // a warning about each of 100 disks would hide the others
	for _, note := range result.Report {
		key := note.File + listIndex.ReplaceAllString(note.Field, "") + note.Reason
		if note.Action == convert.Refused {
			c.refuseField(note)
		} else if (note.Action == convert.Warning || note.LosesFeature) && !said[key] {
			said[key] = true
			c.Differences = append(c.Differences, note.File+": "+strings.TrimPrefix(note.Field+": ", ": ")+note.Reason)
		}
	}
	if text, err := json.Marshal(result.Objects); err != nil || json.Unmarshal(text, &objects) != nil {
		c.refuse(Unrecognized, "Rook's resources", copyInstead, "their conversion cannot be stored")
	}
	return objects
}

func (c *check) inputs() (files []convert.File, options convert.Options) {
	for _, o := range slices.Concat(c.own(), c.classes) {
		files = append(files, convert.File{Name: o.String(), Data: o.raw})
	}
	override, _ := json.Marshal(map[string]any{ // it has only strings
		"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]string{"name": overrideName}, "data": c.configMap(overrideName).Data,
	})
	files = append(files, convert.File{Name: "ConfigMap " + overrideName, Data: override})
	options = convert.Options{Namespace: c.namespace, InPlace: true}
	if c.nodes != nil {
		options.NodeNames = map[string]string{}
	}
	for _, n := range c.nodes { // Rook also accepts a Node's name
		options.NodeNames[n.Metadata.Name] = n.Metadata.Name
	}
	for _, n := range c.nodes {
		options.NodeNames[n.Metadata.Labels[hostnameLabel]] = n.Metadata.Name
	}
	return files, options
}

func (c *check) refuseField(note convert.Note) {
	problem := strings.TrimPrefix(note.Field+": ", ": ") + withoutAdvice.ReplaceAllString(note.Reason, "$1")
	switch {
	case note.Field == "spec.cleanupPolicy.confirmation": // checkResource has the better advice
	case editable.MatchString(note.Field) && !changesNetwork.MatchString(note.Field):
		c.refuse(Preparation, note.File, "if you can do without this setting, remove it from the object, and wait for Rook", "%s", problem)
	default:
		c.refuse(Unsupported, note.File, copyInstead, "%s", problem)
	}
}
