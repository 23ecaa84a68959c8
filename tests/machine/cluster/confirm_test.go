package cluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// answer runs a holdfast subcommand on a terminal, which must prompt for the text.
func (m *machine) answer(text string, args ...string) error {
	m.lab.t.Helper()
	line := "holdfast"
	for _, word := range args {
		line += " " + shell.Quote(word)
	}
	screen, stderr, err := m.runInput(text+"\n", "script", "--quiet", "--return", "--command", line, "/dev/null")
	m.lab.t.Logf("%s# %s\n%s%s", m.name, line, screen, stderr)
	if !strings.Contains(screen, "[y/N] ") && !strings.Contains(screen, " to continue: ") {
		m.lab.t.Fatalf("the command did not prompt: %v", err)
	}
	return err
}

// changesOnlyIfAnswered is asksOnATerminal for a command that must also fail in a script without a confirmation, and change nothing.
func (m *machine) changesOnlyIfAnswered(text, line string, state func() string) {
	m.lab.t.Helper()
	before := state()
	if _, _, err := m.run(append([]string{"holdfast"}, strings.Fields(line)...)...); err == nil || state() != before {
		m.lab.t.Fatalf("%s in a script without a confirmation: %v; %s became %s", line, err, before, state())
	}
	m.asksOnATerminal(text, line, state)
}

// asksOnATerminal checks that only the answer changes the state: not a confirmed dry run, and not a refusal, which must fail.
func (m *machine) asksOnATerminal(text, line string, state func() string) {
	m.lab.t.Helper()
	before, args, flag := state(), strings.Fields(line), "--token="+text
	if text == "y" {
		flag = "--yes"
	}
	m.holdfast(slices.Concat(args, []string{"--dry-run", flag})...)
	if m.answer("n", args...) == nil {
		m.lab.t.Errorf("%s succeeded after a refusal", line)
	}
	if now := state(); now != before {
		m.lab.t.Fatalf("%s: without a confirmation, %s became %s", line, before, now)
	}
	if err := m.answer(text, args...); err != nil || state() == before {
		m.lab.t.Fatalf("%s changed nothing: %v", line, err)
	}
}

func TestDryRunsAndPromptsOnARealCluster(t *testing.T) {
	m := newLab(t, 1).m(1)
	m.up("--disk", m.disk("2GiB"))
	m.prints(`Ceph installed: \d+\.\d+\.\d+\nCeph running: +\d+\.\d+\.\d+\n`, "version")
	ceph := func(line string) func() string { return func() string { return m.ceph(strings.Fields(line)...) } }
	m.refused("--yes", "pool", "create", "more", "--bytes", "10MB", "--size", "1")
	id := strings.TrimSpace(m.holdfast("plan", "list", "-o", "name"))
	m.changesOnlyIfAnswered("y", "plan approve "+id, func() string {
		return fmt.Sprint(strings.Contains(m.holdfast("plan", "show", id, "-o", "json"), `"phase": "proposed"`))
	})
	m.holdfast("plan", "watch", id)

	disk := m.disk("8GiB")
	m.must("mkfs.ext4", "-q", disk)
	token := m.prints(`--token '(.*)'`, "disk", "wipe", disk, "--dry-run")[1]
	m.changesOnlyIfAnswered(token, "disk wipe "+disk, func() string { return m.must("wipefs", disk) })
	third := m.disk("8GiB")
	m.lab.coordinatesAgents = true
	m.startAgentFor(disk, "STATE", third)
	m.prints(`(?s)copies of the data: 1 -> 2.*usable space: about`, "osd", "prepare", disk, "--dry-run")
	m.changesOnlyIfAnswered("y", "osds prepare "+disk, ceph("osd pool get rbd size"))
	m.holdfast("osd", "prepare", third, "--keep-copies", "--yes")
	m.changesOnlyIfAnswered("y", "pool raise", ceph("osd pool get rbd size"))
	m.changesOnlyIfAnswered("y", "pool create vms --bytes 10MB --size 2", ceph("osd pool ls"))

	m.must("mkdir", "/mnt/usb")
	m.refused("mount the disk first", "keys", "export", "/mnt/usb/keys")
	m.must("mount", "-t", "tmpfs", "none", "/mnt/usb")
	m.must("touch", "/mnt/usb/keys", "/mnt/laptop")
	clients := func() string { return m.holdfast("clients", "list") }
	m.changesOnlyIfAnswered("keys", "keys export /mnt/usb/keys", func() string { return m.must("wc", "/mnt/usb/keys") })
	m.changesOnlyIfAnswered("laptop", "client export laptop --file /mnt/laptop", clients)
	m.changesOnlyIfAnswered("y", "client revoke laptop", clients)

	m.holdfast("volume", "create", "data", "--size", "16MiB")
	m.holdfast("volume", "snapshot", "create", "data", "then")
	for _, line := range []string{
		"volume create other --size 16MiB", "volume clone data other", "volume snapshot create data now", "volume rollback data --to then",
		"volume rewrap --all",
	} {
		var result struct {
			DryRun bool `json:"dry_run"`
		}
		out := m.holdfast(strings.Fields(line + " --dry-run -o json")...)
		if err := json.Unmarshal([]byte(out), &result); err != nil || !result.DryRun {
			t.Errorf("%s prints no JSON in a dry run: %q", line, out)
		}
	}

	coordinator := strings.TrimSpace(m.holdfast("coordinator", "status", "-o", "name"))
	m.prints("remaining coordinators: 0", "coordinator", "remove", coordinator, "--dry-run", "--yes")
	if m.answer("n", "coordinator", "delete", coordinator) == nil {
		t.Error("a refused removal has succeeded")
	}
}
