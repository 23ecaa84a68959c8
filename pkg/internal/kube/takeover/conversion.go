package takeover

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/internal/kube/rookconvert"
)

// editable matches the refused fields that a user can change in a running cluster without moving or hiding data. The conversion's own
// advice is meant for a copy of the input. In the live object, removing crushRoot would move a pool, and removing sharedPools would hide
// its buckets.
var editable = regexp.MustCompile(`^spec\.(placement|resources|labels|annotations|priorityClassNames|cephConfig|cephConfigFromSecret|` +
	`dashboard|mgr|monitoring|healthCheck|disruptionManagement|mon\.count|quotas|capabilities|metadataServer|` +
	`storage\.(\w+Ratio|onlyApplyOSDPlacement|(nodes\[\d+\]\.)?device(Path)?Filter))\b|parameters\.(min_size|compression_)|^data\.config`)

var listIndex = regexp.MustCompile(`\[\d+\]`)

// convert returns Holdfast's objects, and reports the fields that it cannot keep.
func (c *check) convert(converter *rookconvert.Converter) []any {
	var files []rookconvert.File
	for _, o := range slices.Concat(c.own(), c.classes) {
		files = append(files, rookconvert.File{Name: o.String(), Data: o.raw})
	}
	override, _ := json.Marshal(map[string]any{ // it has only strings
		"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]string{"name": overrideName}, "data": c.configMap(overrideName).Data,
	})
	files = append(files, rookconvert.File{Name: "ConfigMap " + overrideName, Data: override})
	options := rookconvert.Options{Namespace: c.namespace, InPlace: true}
	if c.nodes != nil {
		options.NodeNames = map[string]string{}
	}
	for _, n := range c.nodes {
		options.NodeNames[n.Metadata.Labels[hostnameLabel]] = n.Metadata.Name
	}
	result, err := converter.Convert(files, options)
	if err != nil {
		c.refuse(Unrecognized, "Rook's resources", copyInstead, "they cannot be converted: %v", err)
	}
	said := map[string]bool{} // a warning about each of 100 disks would hide the others
	for _, note := range result.Report {
		if note.Action == rookconvert.Refused {
			c.refuseField(note)
		} else if key := note.File + listIndex.ReplaceAllString(note.Field, "") + note.Reason; note.Action == rookconvert.Warning && !said[key] {
			said[key] = true
			c.Differences = append(c.Differences, note.File+": "+strings.TrimPrefix(note.Field+": ", ": ")+note.Reason)
		}
	}
	return result.Objects
}

func (c *check) refuseField(note rookconvert.Note) {
	problem, advice, _ := strings.Cut(strings.ReplaceAll(note.Reason, " from the input", ""), ": ")
	problem, _, _ = strings.Cut(problem, ", or leave it out")
	problem = strings.TrimPrefix(note.Field+": ", ": ") + problem
	switch {
	case note.Field == "spec.cleanupPolicy.confirmation": // checkResource has the better advice
	case strings.Contains(note.File, "Class "):
		c.refuse(Unsupported, note.File, "a class cannot be edited: "+copyInstead, "%s", problem)
	case editable.MatchString(note.Field):
		c.refuse(Preparation, note.File, strings.TrimSuffix("edit the object, and wait for Rook: "+advice, ": "), "%s", problem)
	default:
		c.refuse(Unsupported, note.File, copyInstead, "%s", problem)
	}
}
