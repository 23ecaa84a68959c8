package keyexport

import (
	"slices"
	"strings"
)

// AnnotationExported marks a Secret that `kubectl holdfast keys export` has saved. Its value is the ExportMark of the Secret's entries.
const AnnotationExported = "holdfast.io/exported"

// OSDKeysSecret returns the name of the Secret with the LUKS keys of a CephCluster's OSDs, by their UUIDs.
func OSDKeysSecret(cluster string) string { return cluster + "-osd-keys" }

// ExportMark lists the names of entries. Their values never change. The names are shortened, so that thousands fit into an annotation.
func ExportMark(entries []string) string {
	var short []string
	for _, name := range entries {
		short = append(short, shortName(name))
	}
	slices.Sort(short)
	return strings.Join(short, ",")
}

// IsExported reports whether an ExportMark has an entry.
func IsExported(mark, entry string) bool {
	return slices.Contains(strings.Split(mark, ","), shortName(entry))
}

func shortName(entry string) string { return entry[:min(len(entry), 12)] }
