package convert

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// valuesOf merges the values of a release. Layers that are missing from the input are taken from the user's values files, in order.
func (c reader) valuesOf(r release, files []*node) *node {
	values, isRelease := newMap(r.source.at), !slices.Contains(files, r.source)
	add := func(over *node) {
		if !over.isNull() && !over.isMap() {
			c.refuse(over, "want a mapping of values")
		} else if !over.isNull() {
			values = merge(values, over)
		}
	}
	for _, l := range r.layers {
		switch {
		case l.values != nil:
			add(l.values)
		case len(files) > 0:
			c.checkValuesFile(l, r.layers, files[0].at.file)
			add(files[0])
			files = files[1:]
		case l.reference.get("optional").isTrue():
			c.refuse(l.reference, "these values are not in the input: pass them with another -f, or remove this entry if they do not exist")
		default:
			// Without these values, the chart's defaults would select all disks.
			c.refuse(l.reference, "these values are not in the input: pass their file, ConfigMap or decrypted Secret with another -f")
		}
	}
	for _, file := range files {
		if len(r.layers) > 0 {
			c.refuse(file, "the input has more values than the release refers to, so their order is unknown: pass only the release's files")
		} else if isRelease {
			c.warn(file, "the release does not refer to these values; they are used, but the release's inline values override them")
		}
		add(file)
	}
	add(r.inline)
	for _, s := range r.settings {
		c.applySetting(values, s)
	}
	if inner := unwrap(values); inner != values {
		if enabled := inner.get("enabled"); !enabled.isNull() && enabled.isZero() {
			c.refuse(enabled, "these values disable the chart %s: leave them out, or remove this field", clusterChart)
		}
		values.take(clusterChart)
		for _, key := range values.keys() {
			if isRookish(values.get(key)) {
				c.refuse(values.get(key), "these values look like those of a second cluster: convert one cluster at a time")
			}
			c.dropKey(values, key, "it is not a known value of "+clusterChart)
		}
		return inner
	}
	return values
}

// checkValuesFile reports the file that is used for a layer, and refuses it if its name fits another layer better.
func (c reader) checkValuesFile(l layer, all []layer, file string) {
	for _, other := range all {
		if l.reference.str() != "" && other.similarity(file) > l.similarity(file) {
			c.refuse(l.reference, "these values would be read from %s, which seems to be %s: pass each file once, in the release's order",
				file, other.reference.str())
			return
		}
	}
	c.warn(l.reference, "these values are read from %s: check that this is the right file", file)
}

// similarity returns the number of trailing path elements that a file shares with the layer's file.
func (l layer) similarity(file string) (shared int) {
	own := l.reference.str()
	if own != "" && !slices.Contains([]string{".yaml", ".yml", ".json"}, path.Ext(own)) { // the directory of a chart
		own = path.Join(own, "values.yaml")
	}
	a, b := strings.Split(path.Clean(own), "/"), strings.Split(filepath.ToSlash(file), "/")
	for shared < min(len(a), len(b)) && a[len(a)-1-shared] == b[len(b)-1-shared] {
		shared++
	}
	return shared
}

// step matches the first key or index in the path of a Helm --set argument. A backslash quotes the next character.
var (
	step   = regexp.MustCompile(`^(?:\.?((?:[^.\[\\]|\\.)+)|\[([0-9]{1,3})\])`)
	quoted = regexp.MustCompile(`\\(.)`)
)

func (c reader) applySetting(values *node, s setting) {
	at := s.value.at
	at.path = s.path.str()
	current := values
	for rest := s.path.str(); ; {
		m := step.FindStringSubmatch(rest)
		if m == nil || m[1] == "" && current == values || len(rest) > maxDepth {
			c.refuse(s.path, "want a path such as cephBlockPools[0].name")
			return
		}
		rest = rest[len(m[0]):]
		if m[1] != "" {
			if !current.isMap() {
				*current = *newMap(at)
			}
			current = current.ensure(quoted.ReplaceAllString(m[1], "$1"))
		} else {
			if !current.isList() {
				*current = *newList(at)
			}
			i, _ := strconv.Atoi(m[2]) // the expression admits only digits
			for len(current.items) <= i {
				current.items = append(current.items, newScalar(at, nil))
			}
			current = current.items[i]
		}
		if rest == "" {
			*current = *settingValue(at, s.value.str(), s.isString)
			return
		}
	}
}

// settingValue converts a value to the type that Helm's --set would give it.
func settingValue(at place, text string, isString bool) *node {
	if len(text) >= 2 && text[0] == '{' && text[len(text)-1] == '}' {
		list := newList(at)
		for item := range strings.FieldsFuncSeq(text[1:len(text)-1], func(r rune) bool { return r == ',' }) {
			list.items = append(list.items, settingValue(at, strings.Trim(item, "{}"), isString))
		}
		return list
	}
	n := newScalar(at, strings.ReplaceAll(text, `\,`, ","))
	number, err := strconv.ParseInt(text, 10, 64)
	switch lower := strings.ToLower(text); {
	case isString:
	case lower == "true" || lower == "false":
		n.value = lower == "true"
	case lower == "null":
		n.value = nil
	case err == nil && (text == "0" || text[0] != '0'):
		n.value = number
	}
	return n
}
