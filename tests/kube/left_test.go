package kube

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// testNothingLeft deletes the remaining objects and checks in Ceph and in the nodes' kernels that nothing of any volume remains.
func testNothingLeft(t *testing.T, s *suite) {
	restarts := s.mustKubectl(t, "--namespace", cluster.SystemNamespace, "get", "pods", "--output",
		`jsonpath={range .items[*].status.containerStatuses[?(@.restartCount!=0)]}{.name}{" "}{.lastState.terminated.reason}{"\n"}{end}`)
	if restarts != "" {
		t.Errorf("containers of Holdfast ended on their own:\n%s", restarts)
	}
	s.mustKubectl(t, "delete", "namespace", "kube-registry", "--ignore-not-found", "--timeout=110s")
	eventually(t, "the end of all PersistentVolumes", func() (bool, string) {
		left := s.mustKubectl(t, "get", "persistentvolumes,volumeattachments", "--output", "name")
		return left == "", left
	})
	eventually(t, "an empty cluster", func() (bool, string) { // deleted volumes are freed in the background
		left := s.leftInCeph(t)
		return left == "", left
	})
	for _, node := range s.cluster.NodeNames() {
		eventually(t, "a clean "+node, func() (bool, string) {
			left := s.volumeMounts(t, node)
			return len(left) == 0, strings.Join(left, "\n")
		})
	}
	if left := s.loops(t); len(left) > 0 {
		t.Errorf("loop devices are left: %v", left)
	}
}

// leftInCeph describes the remaining images, subvolumes and records.
func (s *suite) leftInCeph(t *testing.T) string {
	t.Helper()
	var images []string
	s.askCeph(t, &images, "rbd", "--pool", "rbd", "ls")
	var trash, subvolumes []map[string]any
	s.askCeph(t, &trash, "rbd", "--pool", "rbd", "trash", "ls")
	s.askCeph(t, &subvolumes, "ceph", "fs", "subvolume", "ls", "cephfs", "csi")
	listing, err := s.cluster.Ceph(t.Context(), "rados", "--pool", ".holdfast", "--all", "ls")
	if err != nil {
		t.Fatal(err)
	}
	records := realceph.OfVolumes(string(listing))
	if len(images)+len(trash)+len(subvolumes)+len(records) == 0 {
		return ""
	}
	return fmt.Sprintf("images %v, in the trash %v, subvolumes %v, records:\n%s", images, trash, subvolumes, records)
}

func (s *suite) askCeph(t *testing.T, into any, program string, arguments ...string) {
	t.Helper()
	if err := s.cluster.CephJSON(t.Context(), into, program, arguments...); err != nil {
		t.Fatal(err)
	}
}

// volumeMounts lists mounts of volumes in a node's namespace.
func (s *suite) volumeMounts(t *testing.T, node string) []string {
	t.Helper()
	pid, err := s.cluster.NodeProcess(node)
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/mountinfo", pid))
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for line := range strings.Lines(string(data)) {
		if strings.Contains(line, "kubernetes.io~csi") || strings.Contains(line, "kubernetes.io/csi") ||
			strings.Contains(line, "/run/holdfast/attach/") {
			found = append(found, strings.TrimSpace(line))
		}
	}
	return found
}

// loops lists the nodes' loop devices. It skips the host's own devices, whose backing files have other paths. It also skips the devices of
// other clusters on the host, whose backing files have the same paths but are different files.
func (s *suite) loops(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("/sys/block/loop*/loop/backing_file")
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			continue // it was detached in the meantime
		}
		path := strings.TrimSpace(string(data))
		if !strings.HasPrefix(path, "/run/holdfast/") && !strings.HasPrefix(path, "/var/lib/kubelet/") {
			continue
		}
		if !s.foreign(t, "/dev/"+filepath.Base(filepath.Dir(filepath.Dir(file))), path) {
			found = append(found, path)
		}
	}
	return found
}

// foreign reports whether a loop device belongs to another cluster. That is the case if the device's backing file is reachable and none of
// this cluster's nodes has that same file at path.
func (s *suite) foreign(t *testing.T, device, path string) bool {
	t.Helper()
	loop, err := os.Open(device)
	if err != nil {
		return false
	}
	defer loop.Close()
	info, err := unix.IoctlLoopGetStatus64(int(loop.Fd()))
	if err != nil || strings.HasSuffix(path, " (deleted)") {
		return false
	}
	for _, node := range s.cluster.NodeNames() {
		pid, err := s.cluster.NodeProcess(node)
		if err != nil {
			t.Fatal(err)
		}
		var existing unix.Stat_t
		if unix.Stat(fmt.Sprintf("/proc/%d/root%s", pid, path), &existing) == nil && existing.Dev == info.Device && existing.Ino == info.Inode {
			return false
		}
	}
	return true
}
