package main

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// ask runs a query and saves the response in a file that is named after the command, without the command's arguments.
func (c *cluster) ask(request string) {
	c.keep(file(request, ""), c.answer(request))
}

func (c *cluster) answer(request string) []byte {
	return c.run("ceph " + request + " -f json")
}

func (c *cluster) read(into any, request string) {
	if response := c.answer(request); c.err == nil {
		c.err = json.Unmarshal(response, into)
	}
}

// commands lists the commands that take arguments.
var commands = []string{
	"auth get", "auth get-or-create-key", "fs clone status", "fs subvolume info", "fs subvolume ls",
	"fs subvolume snapshot info",
	"fs subvolume snapshot ls", "osd map", "osd ok-to-stop", "osd safe-to-destroy", "pg ls-by-pool",
	"auth get-key", "config-key dump", "fs subvolumegroup info", "osd metadata",
}

// file returns the file name for a response: "osd-dump.json", or "osd-dump.full.json" for the state "full".
func file(request, state string) string {
	if i := slices.IndexFunc(commands, func(command string) bool { return strings.HasPrefix(request, command+" ") }); i >= 0 {
		request = commands[i]
	}
	if state != "" {
		state = "." + state
	}
	return strings.ReplaceAll(request, " ", "-") + state + ".json"
}

// keep writes a response with secrets and bulky fields removed.
func (c *cluster) keep(name string, response []byte) {
	if c.err != nil {
		return
	}
	response = bytes.ReplaceAll(bytes.TrimSpace(response), []byte(c.dir), []byte("/srv"))
	response = secret.ReplaceAllFunc(response, blank)
	if strings.HasPrefix(name, "pg-") && bytes.Contains(response, []byte(`"pg_stats"`)) || name == "mgr-dump.json" {
		response, c.err = shorten(response)
	}
	c.write(name, append(response, '\n'))
}

func (c *cluster) write(name string, data []byte) {
	if c.err == nil {
		c.err = os.WriteFile(filepath.Join(c.to, name), data, 0o644)
	}
}

var secret = regexp.MustCompile(`"key": ?"[^"]+"`)

// blank zeroes the secret of a cephx key. It preserves the first 12 bytes, which include the key's type and length.
func blank(field []byte) []byte {
	parts := strings.Split(string(field), `"`)
	raw, err := base64.StdEncoding.DecodeString(parts[3])
	if err != nil || len(raw) < 12 {
		return []byte(`"key":""`)
	}
	clear(raw[12:])
	return []byte(`"key":"` + base64.StdEncoding.EncodeToString(raw) + `"`)
}

// ofPG lists the PG fields that are kept in the recording.
var ofPG = []string{
	"pgid", "state", "up", "acting", "stat_sum", "num_bytes", "num_objects", "num_objects_degraded", "num_objects_misplaced",
	"num_read", "num_write",
}

// sums are the totals that `pg dump` reports in addition to the PGs and OSDs.
var sums = []string{"pg_stats_delta", "pg_stats_sum", "pool_statfs", "pool_stats"}

// shorten removes most fields of each PG, and the option descriptions of the manager's modules.
func shorten(response []byte) ([]byte, error) {
	decoder := json.NewDecoder(bytes.NewReader(response))
	decoder.UseNumber() // preserve numbers exactly
	var all map[string]any
	if err := decoder.Decode(&all); err != nil {
		return nil, err
	}
	delete(all, "available_modules")
	for _, object := range []any{all, all["pg_map"]} {
		if fields, ok := object.(map[string]any); ok && fields["pg_stats"] != nil {
			only(fields["pg_stats"], ofPG)
			maps.DeleteFunc(fields, func(name string, _ any) bool { return slices.Contains(sums, name) })
		}
	}
	return json.Marshal(all)
}

// only recursively removes all fields that are not listed in fields.
func only(value any, fields []string) {
	switch v := value.(type) {
	case []any:
		for _, element := range v {
			only(element, fields)
		}
	case map[string]any:
		for name, field := range v {
			if !slices.Contains(fields, name) {
				delete(v, name)
			}
			only(field, fields)
		}
	}
}
