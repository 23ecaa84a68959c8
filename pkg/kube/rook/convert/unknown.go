package convert

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// mustNotBeLost matches the names of fields that select disks, encrypt, or restrict access.
var mustNotBeLost = regexp.MustCompile(`(?i)storage|device|disk|node|placement|affinity|claim|encrypt|secur|ssl|tls|cert|kms|msgr|` +
	`network|provider|range|caps|capabilit|quota|mask|auth|protocol|allow|secret|key`)

// restrictsIfZero matches Rook's fields whose value false or [] takes rights away.
var restrictsIfZero = regexp.MustCompile(`\.(opMask|protocols\.s3\.enabled)$`)

// checkUnknown handles a field that the schema lacks. root is the schema of the object's body.
func (c checker) checkUnknown(parent *node, key string, s, root *schema) {
	n := parent.get(key)
	hasValue, isRestriction, isSensitive := false, false, mustNotBeLost.MatchString(pathInBody(n))
	n.walk(func(below *node) {
		hasValue = hasValue || below.isList() || !below.isMap() && !below.isEmpty()
		isRestriction = isRestriction || below.isZero() && !below.isNull() && restrictsIfZero.MatchString(below.at.path)
		isSensitive = isSensitive || slices.ContainsFunc(below.keys(), mustNotBeLost.MatchString)
	})
	meant := probableField(key, s, root)
	switch {
	case isRestriction:
		c.refuse(n, "Holdfast cannot restrict this, so clients would get more rights: remove the field to accept that, or remove its object")
	case !hasValue:
		c.dropKey(parent, key, "it is not set")
	case n.optional:
		c.dropFeature(parent.take(key), "Holdfast has no such setting")
	case meant != "" && (isSensitive || mustNotBeLost.MatchString(meant)):
		c.refuse(n, "%s. It probably means %s", noSuchField, meant)
	case n.isZero():
		c.warn(parent.take(key), "Holdfast has no such field, so it is dropped: check that its false, 0 or [] is Rook's default")
	case meant == "":
		c.refuse(n, noSuchField)
	default:
		c.warn(parent.take(key), ignoredByRook, meant)
	}
}

const ignoredByRook = "this field is dropped, because it seems misspelled or misplaced, and Rook ignores such fields: it probably means %s"

const noSuchField = "Holdfast has no such field: correct it, or remove it from the input if you do not need it"

// selectsOrEncrypts reports whether a field is, or contains, one of Rook's disk selectors or settings for encryption.
func selectsOrEncrypts(key string, n *node) bool {
	keys := []string{key}
	n.walk(func(below *node) { keys = append(keys, below.keys()...) })
	return slices.ContainsFunc(keys, func(key string) bool {
		return slices.Contains(selectors, key) || key == "useAllNodes" || strings.HasPrefix(key, "encrypt")
	})
}

// poolOptions are common options of Ceph's pools, which Rook reads only from a pool's parameters.
var poolOptions = []string{"min_size", "pg_num", "pgp_num", "pg_num_min", "pg_num_max", "pg_autoscale_mode", "bulk", "target_size_bytes"}

// dropMisplacedPoolOptions drops such options from a pool's other mappings, also if they are in camel case.
func (c checker) dropMisplacedPoolOptions(pool *node) {
	for _, parent := range []*node{pool, pool.get("replicated"), pool.get("erasureCoded")} {
		for _, key := range parent.keys() {
			isMeant := func(option string) bool {
				return key == option || strings.EqualFold(key, strings.ReplaceAll(option, "_", ""))
			}
			if i := slices.IndexFunc(poolOptions, isMeant); i >= 0 {
				c.warn(parent.take(key), ignoredByRook, "parameters."+poolOptions[i])
			}
		}
	}
}

// pathInBody returns the part of a field's path below the object's spec.
func pathInBody(n *node) string {
	i := strings.LastIndex(strings.ToLower(n.at.path), "spec.")
	return n.at.path[max(i, 0):]
}

// probableField returns the field that an unknown key probably means, or "": one with nearly the same name at the same place, or else the
// one with that name that is nearest to the top.
func probableField(key string, s, root *schema) string {
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		if editDistance(strings.ToLower(key), strings.ToLower(name)) <= min(2, len(name)/4) {
			return name
		}
	}
	level := map[string]*schema{"spec": root}
	for range 3 { // deeper levels are mostly Kubernetes' own types, which have common names
		next := map[string]*schema{}
		for _, path := range slices.Sorted(maps.Keys(level)) {
			if level[path].Properties[key] != nil {
				return path + "." + key
			}
			for name, field := range level[path].Properties {
				next[path+"."+name] = field
			}
		}
		level = next
	}
	return ""
}

// editDistance counts the characters that must be inserted, deleted or replaced.
func editDistance(a, b string) int {
	if len(a) > len(b)+2 { // a key may be very long
		return len(a) - len(b)
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

// rookOnlyParameters matches the parameters of a StorageClass that Rook's drivers read and Holdfast's lack, by driver.
var rookOnlyParameters = map[string]*regexp.Regexp{
	"rbd":    regexp.MustCompile(`(?i)iops|bps|PerSecond|^baseVolSize|^journalPool|^integrity|^thick|namespace|^monitors|^csi\.storage`),
	"cephfs": regexp.MustCompile(`(?i)^rootPath|volume$|group|namespace|^monitors|^csi\.storage`),
	"bucket": regexp.MustCompile(`(?i)bucket|endpoint|^max`),
}

// isIgnoredParameter reports whether a parameter that Holdfast's driver lacks has no effect in Rook, and is not meant to restrict or
// encrypt.
func isIgnoredParameter(class *object, key string) bool {
	return !mustNotBeLost.MatchString(key) && editDistance(strings.ToLower(key), "encrypted") > 2 &&
		(class.kind != "StorageClass" || !rookOnlyParameters[class.driver].MatchString(key))
}

// harmlessValues are the values of Rook's chart that select no disks.
var harmlessValues = []string{
	"cephBlockPools", "cephECBlockPools", "cephFileSystems", "cephObjectStores", "cephBlockPoolsVolumeSnapshotClass",
	"cephFileSystemVolumeSnapshotClass", "cephImage",
}

// checkUnknownValue handles a value that looks like one of the chart's own. It may be one of a newer chart.
func (c checker) checkUnknownValue(key string, n *node) {
	i := slices.IndexFunc(harmlessValues, func(name string) bool { return editDistance(strings.ToLower(key), strings.ToLower(name)) <= 2 })
	if i < 0 || selectsOrEncrypts(key, n) {
		c.refuse(n, "Holdfast has no such value: correct it, or remove it from the input if you do not need it")
	} else {
		c.warn(n, ignoredByRook, harmlessValues[i])
	}
}
