package convert

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
)

func (c *input) setConfigOverride(text *node) {
	switch {
	case text.isEmpty():
	case text.value == nil:
		c.refuse(text, "want the text of a ceph.conf")
	case c.configOverride != nil && strings.TrimSpace(c.configOverride.str()) != strings.TrimSpace(text.str()):
		c.refuse(text, "the input has another ceph.conf: remove one")
	default:
		c.configOverride = text
	}
}

// convertConfig moves Rook's ceph.conf into spec.cephConfig. The file's options take precedence, as they do in Ceph.
func (c clusterConverter) convertConfig(spec *node) {
	config := spec.ensure("cephConfig")
	for _, section := range config.keys() {
		options := config.get(section)
		for _, name := range options.keys() {
			if canonical := optionName(name); canonical != name {
				c.note(options.get(name), Changed, "the option is renamed to the spelling with underscores, which Ceph uses")
				options.put(canonical, options.take(name))
			}
		}
	}
	if c.configOverride != nil {
		c.note(c.configOverride, Changed, "its options move to the CephCluster's cephConfig")
		merge(config, c.parseCephConf(c.configOverride))
	}
	for _, section := range config.keys() {
		options := config.get(section)
		if kind, id, _ := strings.Cut(section, "."); id != "" && section != "client.rgw" && kind != "global" {
			c.warnBeside(options, "this section names one daemon or user, which may have another name in the new cluster")
		}
		for _, name := range options.keys() {
			c.convertOption(spec, options, name)
		}
	}
}

func (c clusterConverter) convertOption(spec, options *node, name string) {
	switch option := options.get(name); {
	case name == "public_network" || name == "cluster_network":
		c.convertRange(spec, strings.TrimSuffix(name, "_network"), options.take(name))
	case slices.Contains([]string{"ms_cluster_mode", "ms_service_mode", "ms_client_mode"}, name):
		c.refuse(option, "the operator sets this option: remove it, and use network.connections.encryption")
	case name == "mon_osd_down_out_interval" && spec.get("disruptionManagement", "osdOutAfter") != nil:
		c.refuse(option, "disruptionManagement.osdOutAfter sets this option: remove this field")
	case ratioFields[name] != "":
		c.convertRatio(spec.ensure("storage"), ratioFields[name], options.take(name))
	case name == "osd_pool_default_min_size":
		c.poolConverter.convertDefaultMinSize(option)
	case name == "osd_crush_initial_weight":
		c.dropKey(options, name, "Holdfast sets the weight of new OSDs")
	case slices.Contains([]string{"fsid", "mon_host", "mon_initial_members", "keyring", "public_addr", "cluster_addr",
		"rgw_realm", "rgw_zonegroup", "rgw_zone"}, name):
		c.dropKey(options, name, "the operator sets this option for the new cluster")
	case strings.HasPrefix(name, "mgr/dashboard/"), strings.HasPrefix(name, "mgr/rook/"):
		c.dropKey(options, name, "this option belongs to a manager module that Holdfast does not run")
	}
}

// ratioFields has the field of spec.storage for each option that the monitors refuse to store. Ceph reads those only for a new cluster.
var ratioFields = map[string]string{
	"mon_osd_full_ratio": "fullRatio", "mon_osd_backfillfull_ratio": "backfillFullRatio", "mon_osd_nearfull_ratio": "nearFullRatio",
}

func (c clusterConverter) convertRatio(storage *node, field string, option *node) {
	ratio, err := strconv.ParseFloat(option.str(), 64)
	switch {
	case !storage.get(field).isZero():
		c.note(option, Dropped, "storage.%s overrides it", field)
	case option.hasVariable():
		storage.put(field, option)
		c.note(option, Changed, "it becomes storage.%s", field)
	case err != nil || !(ratio > 0 && ratio <= 1):
		c.refuse(option, "want a ratio such as 0.9")
	default:
		storage.put(field, newScalar(option.at, ratio))
		c.note(option, Changed, "it becomes storage.%s", field)
	}
}

// convertRange turns one of Ceph's network options into an entry of network.addressRanges.
func (c clusterConverter) convertRange(spec *node, which string, option *node) {
	ranges := newList(option.at)
	for cidr := range strings.FieldsFuncSeq(option.str(), func(r rune) bool { return r == ',' || r == ' ' }) {
		ranges.items = append(ranges.items, newScalar(option.at, cidr))
	}
	switch {
	case ranges.isEmpty():
		c.note(option, Dropped, "it is not set")
	case spec.get("network", "provider").str() != "host":
		c.refuse(option, "a network can be chosen only with `network.provider: host`; set that field, or remove the option")
	default:
		if old := spec.get("network", "addressRanges", which); !old.isEmpty() && !reflect.DeepEqual(old.plain(), ranges.plain()) {
			c.warn(old, "these ranges are replaced by those of the option %s_network", which)
		}
		spec.get("network").ensure("addressRanges").put(which, ranges)
		c.note(option, Changed, "it becomes network.addressRanges.%s", which)
	}
}

// optionName returns the name under which Ceph stores an option. The options of manager modules keep their dashes.
func optionName(name string) string {
	name = strings.Join(strings.Fields(name), "_")
	if strings.Contains(name, "/") {
		return name
	}
	return strings.ReplaceAll(name, "-", "_")
}

// parseCephConf returns the options of a ceph.conf by section.
func (c clusterConverter) parseCephConf(text *node) *node {
	sections, section := newMap(text.at), "global"
	lines := strings.Split(text.str(), "\n")
	for i := 0; i < len(lines); i++ {
		at := text.at
		at.line = text.lineOf(i + 1)
		line := strings.TrimSpace(lines[i])
		for strings.HasSuffix(line, `\`) && i+1 < len(lines) {
			i++
			line = strings.TrimSuffix(line, `\`) + strings.TrimSpace(lines[i])
		}
		line = withoutComment(line)
		name, value, isOption := strings.Cut(line, "=")
		name, value = optionName(name), strings.TrimSpace(value)
		switch {
		case line == "":
		case line[0] == '[' && line[len(line)-1] == ']':
			section = strings.TrimSpace(line[1 : len(line)-1])
			sections.ensure(section).at = at.below(section)
		case !isOption || name == "":
			c.refuse(newScalar(at, nil), "want [SECTION] or NAME = VALUE")
		default:
			if len(value) >= 2 && strings.ContainsAny(value[:1], `"'`) && value[len(value)-1] == value[0] {
				value = value[1 : len(value)-1]
			}
			sections.ensure(section).put(name, newScalar(at.below(section).below(name), value))
		}
	}
	return sections
}

// withoutComment cuts a line at the first # or ; that is neither in quotes nor after a backslash.
func withoutComment(line string) string {
	var kept []byte
	var quote byte
	for i := 0; i < len(line); i++ {
		switch b := line[i]; {
		case b == '\\' && i+1 < len(line) && strings.ContainsAny(line[i+1:i+2], "#;"):
			i++
		case b == quote:
			quote = 0
		case quote == 0 && (b == '"' || b == '\''):
			quote = b
		case quote == 0 && (b == '#' || b == ';'):
			return strings.TrimSpace(string(kept))
		}
		kept = append(kept, line[i])
	}
	return string(kept)
}
