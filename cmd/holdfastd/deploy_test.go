package main

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/manual"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const nodeFiles = "../../deploy/node"

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(nodeFiles, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// knows fails the test if the agent does not accept one of the flags.
func knows(t *testing.T, args []string) {
	t.Helper()
	cmd := agentCommand()
	cmd.Flags().String("log-format", "", "the root's")
	if err := cmd.ParseFlags(args); err != nil || cmd.Flags().NArg() > 0 {
		t.Errorf("agent %v: %v", args, err)
	}
}

func TestTheUnitIsOneThatSystemdTakes(t *testing.T) {
	unit := read(t, "holdfast-agent.service")
	start := regexp.MustCompile(`(?m)^ExecStart=/usr/local/bin/holdfastd (.*)$`).FindStringSubmatch(unit)
	if start == nil {
		t.Fatal("it starts something else")
	}
	knows(t, strings.Fields(start[1])[1:])
	tier.NeedPrograms(t, "systemd-analyze")
	program, err := os.Executable() // systemd requires the program to exist
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "holdfast-agent.service")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(unit, "/usr/local/bin/holdfastd", program)), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "systemd-analyze", "verify", "--man=no", file).CombinedOutput(); err != nil ||
		len(out) > 0 {
		t.Errorf("%v: %s", err, out)
	}
	// A private mount namespace would hide the file systems that the service mounts.
	for _, hides := range []string{
		"ProtectSystem", "ProtectHome", "PrivateTmp", "PrivateDevices", "ReadOnlyPaths", "InaccessiblePaths", "ProtectKernelTunables",
		"ProtectControlGroups", "PrivateMounts",
	} {
		if regexp.MustCompile(`(?m)^` + hides + `=`).MatchString(unit) {
			t.Errorf("%s= gives it mounts of its own", hides)
		}
	}
}

func TestTheAgentTellsSystemdWhatItsUnitWaitsFor(t *testing.T) {
	if !strings.Contains(read(t, "holdfast-agent.service"), "\nType=notify\n") {
		t.Error("systemd does not wait for it")
	}
	path := filepath.Join(t.TempDir(), "notify")
	socket, err := net.ListenPacket("unixgram", path)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	readyNotifier()()
	told := make([]byte, 64)
	if n, _, err := socket.ReadFrom(told); err != nil || string(told[:n]) != "READY=1" {
		t.Errorf("told %q, %v", told[:n], err)
	}
}

// manifest holds the fields of a Kubernetes object that the tests check.
type manifest struct {
	Kind     string `json:"kind"`
	Metadata struct {
		Name, Namespace string
	} `json:"metadata"`
	Spec struct {
		Template struct {
			Spec struct {
				HostNetwork                  bool
				HostPID                      bool
				AutomountServiceAccountToken *bool
				NodeSelector                 map[string]string
				Containers                   []struct {
					Command, Args []string
					VolumeMounts  []struct{ Name, MountPath, MountPropagation string }
				}
				Volumes []struct{ Name string }
			}
		}
	} `json:"spec"`
}

func TestTheManifestSaysWhatTheAgentNeeds(t *testing.T) {
	var kinds []string
	for text := range strings.SplitSeq(read(t, "agent.yaml"), "\n---\n") {
		var m manifest
		if err := yaml.Unmarshal([]byte(text), &m); err != nil {
			t.Fatal(err)
		}
		kinds = append(kinds, m.Kind)
		if m.Metadata.Namespace != "holdfast-system" {
			t.Errorf("%s %s is in namespace %q", m.Kind, m.Metadata.Name, m.Metadata.Namespace)
		}
		if m.Kind != "DaemonSet" {
			continue
		}
		pod := m.Spec.Template.Spec
		if !pod.HostNetwork || !pod.HostPID || pod.AutomountServiceAccountToken == nil || *pod.AutomountServiceAccountToken ||
			len(pod.NodeSelector) == 0 || len(pod.Containers) != 1 {
			t.Errorf("the pod is %+v", pod)
		}
		c := pod.Containers[0]
		if !slices.Equal(c.Command, []string{"holdfastd", "agent"}) {
			t.Errorf("it runs %v", c.Command)
		}
		knows(t, c.Args)
		for _, mount := range c.VolumeMounts {
			if !slices.ContainsFunc(pod.Volumes, func(v struct{ Name string }) bool { return v.Name == mount.Name }) {
				t.Errorf("no volume %s", mount.Name)
			}
			if (mount.Name == "mnt" || mount.Name == "stacks") && mount.MountPropagation != "Bidirectional" {
				t.Error("the node does not see the file systems")
			}
		}
	}
	if !slices.Equal(kinds, []string{"ServiceAccount", "DaemonSet"}) {
		t.Errorf("it holds %v", kinds)
	}
}

func TestTheManualGivesTheUsersThatUpMakes(t *testing.T) {
	told := map[string]config.Caps{}
	for page, section := range map[string]string{"docs/guides/coordinators.md": "The Ceph user", "docs/reference/ceph-users.md": "Commands"} {
		script := manual.Script(t, page, section, "ceph ")
		script = strings.ReplaceAll(script, "/etc/holdfast/ceph.key", "/dev/stdout")
		shell := exec.CommandContext(t.Context(), "bash", "-euc", "chmod() { :; }\nceph() { printf '%s\\n' \"$@\" ''; }\n"+script)
		out, err := shell.Output()
		if err != nil {
			t.Fatalf("%s: %v", page, err)
		}
		for call := range strings.SplitSeq(string(out), "\n\n") {
			words := strings.Split(call, "\n")
			if len(words) < 3 || words[0] != "auth" {
				continue
			}
			caps := config.Caps{}
			for pair := range slices.Chunk(words[3:], 2) {
				caps[pair[0]] = pair[1]
			}
			told[words[2]] = caps
		}
	}
	want := map[string]config.Caps{
		config.Coordinator: config.CoordinatorCaps(),
		config.Provisioner: config.ProvisionerCaps(config.FirstVolumes()),
		config.Node:        config.NodeCaps(config.FirstVolumes()),
	}
	if diff := cmp.Diff(want, told); diff != "" {
		t.Errorf("`holdfast up` makes others than the manual (-up +manual):\n%s", diff)
	}
}

// TestCallsOfTheDaemonInTheManual parses every holdfastd command line in the manual without running it.
func TestCallsOfTheDaemonInTheManual(t *testing.T) {
	for _, page := range manual.Pages(t) {
		for _, args := range manual.Calls(t, page, "holdfastd") {
			cmd, rest, err := newRoot().Find(args)
			if err == nil {
				err = cmd.ParseFlags(rest)
			}
			if err != nil || cmd.Flags().NArg() > 0 {
				t.Errorf("%s: holdfastd %s: %v", page, strings.Join(args, " "), err)
			}
		}
	}
}

// The component for group snapshots repeats the snapshotter's arguments: kustomize replaces a list as a whole.
func TestGroupSnapshotsChangeOneArgumentOfTheSnapshotter(t *testing.T) {
	arguments := func(name string) []string {
		var deployment struct {
			Spec struct {
				Template struct {
					Spec struct {
						Containers []struct {
							Name string
							Args []string
						}
					}
				}
			}
		}
		if err := yaml.Unmarshal([]byte(read(t, name)), &deployment); err != nil {
			t.Fatal(err)
		}
		for _, c := range deployment.Spec.Template.Spec.Containers {
			if c.Name == "snapshotter" {
				return c.Args
			}
		}
		t.Fatalf("%s has no snapshotter", name)
		return nil
	}
	want := append(arguments("../csi/rbd/controller.yaml"), "--feature-gates=CSIVolumeGroupSnapshot=true")
	if got := arguments("../csi/group-snapshots/snapshotter.yaml"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := append(arguments("../csi/cephfs/controller.yaml"), want[len(want)-1]); !slices.Equal(got, want) {
		t.Errorf("the drivers' arguments differ: %v and %v", got, want)
	}
}
