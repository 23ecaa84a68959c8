package clustercmd

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestSettingAnOptionThatHoldfastOverridesGivesAWarning(t *testing.T) {
	for command, want := range map[string]string{
		"config set osd osd_heartbeat_grace 20":                 "for [global] in ceph.conf\n",
		"-f json config set --force global mon-lease 9":         "for [mon] in ceph.conf\n",
		"config set client rados_osd_op_timeout 9":              "for the S3 gateway and for volumes\n",
		"config set osd osd_memory_target 2G":                   "",
		"config set mds mds_cache_memory_limit 2G":              "",
		"config set mgr debug_mgr 20":                           "",
		"config get osd osd_heartbeat_grace":                    "",
		"tell osd.0 config set osd_heartbeat_grace mon_lease 9": "",
		"config set osd": "",
	} {
		var out strings.Builder
		warnOfOverride(&out, strings.Fields(command), config.Config{}.CephConf())
		if !strings.HasSuffix(out.String(), want) || want == "" && out.Len() > 0 {
			t.Errorf("%s: %q", command, out.String())
		}
	}
}

func TestConfigWarningCoversAllAttachOptions(t *testing.T) {
	source, err := os.ReadFile("../../../csi/attach/attachd/helpers.go")
	options := regexp.MustCompile(`(?:"|\\n)((?:[a-z]+ ){2,})= (?:%d|[0-9]+|true|false)`).FindAllStringSubmatch(string(source), -1)
	if err != nil || len(options) == 0 {
		t.Fatalf("found no options: %v", err)
	}
	for _, option := range options {
		if name := option[1]; !strings.Contains(attacherOptions, "\n"+name+"=") && !strings.HasSuffix(name, " to stderr ") {
			t.Errorf("attacherOptions lacks %s", name)
		}
	}
}
