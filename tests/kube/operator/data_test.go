package operator

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// chapter is a test case that continues from the state that the previous one left.
type chapter struct {
	name string
	run  func(*testing.T, bed)
}

// tell runs the chapters in order and stops at the first failure.
func (b bed) tell(t *testing.T, story []chapter) {
	t.Helper()
	for _, c := range story {
		if !t.Run(c.name, func(t *testing.T) { c.run(t, b) }) {
			return
		}
	}
}

// osdStarts returns the start time of each OSD's container, by pod.
func (b bed) osdStarts(t *testing.T) map[string]string {
	t.Helper()
	out := b.kubectl(t, "get", "pods", "--selector", "holdfast.io/cluster=ceph,holdfast.io/kind=osd", "--output",
		`jsonpath={range .items[*]}{.metadata.name} {.status.containerStatuses[0].state.running.startedAt}{"\n"}{end}`)
	starts := map[string]string{}
	for line := range strings.Lines(out) {
		pod, start, _ := strings.Cut(strings.TrimSpace(line), " ")
		starts[pod] = start
	}
	return starts
}

// content returns a few MiB of image content derived from name.
func content(name string) []byte {
	return []byte(strings.Repeat(name+" ", int(8*storage.MiB)/(len(name)+1)))
}

// push pushes an image to the registry.
func (b bed) push(t *testing.T, name string) {
	t.Helper()
	replicas, err := b.RegistryAddresses(t.Context())
	must(t, err)
	_, err = replicas[0].Push(t.Context(), "life/"+name, "1", content(name))
	must(t, err)
}

// pull pulls an image from each replica and checks its content.
func (b bed) pull(t *testing.T, name string) {
	t.Helper()
	replicas, err := b.RegistryAddresses(t.Context())
	must(t, err)
	for _, r := range replicas {
		if _, layers, err := r.Pull(t.Context(), "life/"+name, "1"); err != nil || len(layers) != 1 ||
			string(layers[0]) != string(content(name)) {
			t.Errorf("image %s through %s: %d layers, %v", name, r.Base, len(layers), err)
		}
	}
}

// writers is the manifest of one writer pod per node. The writers append increasing numbers to files in a shared volume, and log each
// number after it has been synced.
const writers = `apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: numbers}
spec: {accessModes: [ReadWriteMany], storageClassName: holdfast-cephfs, resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: writer}
spec:
  selector: {matchLabels: {app: writer}}
  template:
    metadata: {labels: {app: writer}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: writer
          image: ` + cluster.BusyboxImage + `
          env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
          command: [sh, -ec]
          args:
            - |
              file=$NODE-$(date +%s)
              i=0
              while true; do
                i=$((i + 1))
                echo $i >> /numbers/$file
                sync /numbers/$file
                echo $file $i
                usleep 100000
              done
          volumeMounts: [{name: numbers, mountPath: /numbers}]
      volumes: [{name: numbers, persistentVolumeClaim: {claimName: numbers}}]
`

func (b bed) startWriters(t *testing.T) {
	t.Helper()
	_, err := b.KubectlInput(t.Context(), strings.NewReader(writers), "apply", "--filename", "-")
	must(t, err)
	b.writesGoOn(t, b.NodeNames()...)
}

// writersByNode returns the writers' pods and restart counts, by node.
func (b bed) writersByNode(t *testing.T) (pods map[string]string, restarts map[string]int) {
	t.Helper()
	out := b.kubectl(t, "get", "pods", "--namespace=default", "--selector=app=writer", "--output",
		`jsonpath={range .items[*]}{.spec.nodeName} {.metadata.name} {.status.containerStatuses[0].restartCount}{"\n"}{end}`)
	pods, restarts = map[string]string{}, map[string]int{}
	for line := range strings.Lines(out) {
		if fields := strings.Fields(line); len(fields) == 3 {
			pods[fields[0]] = fields[1]
			restarts[fields[0]], _ = strconv.Atoi(fields[2])
		}
	}
	return pods, restarts
}

func (b bed) writerRestarts(t *testing.T) map[string]int {
	t.Helper()
	_, restarts := b.writersByNode(t)
	return restarts
}

// lastSynced returns the last number that a writer logged, and the file that it wrote the number to. The file name is "" if the log is
// empty or cannot be read. If the log ends with anything else, the writer has failed, and the error has that line.
func (b bed) lastSynced(ctx context.Context, pod string, more ...string) (file string, number int, failure error) {
	out, err := b.Kubectl(ctx, append([]string{"logs", pod, "--tail=1"}, more...)...)
	line := strings.TrimSpace(string(out))
	if err != nil || line == "" {
		return "", 0, nil //nolint:nilerr // the pod's node may be down
	}
	if _, err := fmt.Sscan(line, &file, &number); err != nil {
		return "", 0, fmt.Errorf("%s has failed: %s", pod, line)
	}
	return file, number, nil
}

// writesGoOn waits until the writers of some nodes have synced new numbers.
func (b bed) writesGoOn(t *testing.T, nodes ...string) {
	t.Helper()
	before := map[string]string{}
	for _, node := range nodes {
		eventually(t, "a new number of the writer on "+node, func() (bool, string) {
			pods, _ := b.writersByNode(t)
			file, number, failure := b.lastSynced(t.Context(), pods[node])
			if failure != nil {
				return false, failure.Error()
			}
			now := fmt.Sprint(file, " ", number)
			if before[node] == "" && number > 0 {
				before[node] = now
			}
			return number > 0 && now != before[node], now
		})
	}
}

// synced returns, for each file, the last number that a writer has synced.
func (b bed) synced(t *testing.T) map[string]int {
	t.Helper()
	all := map[string]int{}
	pods, restarts := b.writersByNode(t)
	for node, pod := range pods {
		file, number, failure := b.lastSynced(t.Context(), pod)
		must(t, failure)
		all[file] = number
		if restarts[node] > 0 {
			file, number, failure = b.lastSynced(t.Context(), pod, "--previous")
			must(t, failure)
			all[file] = number
		}
	}
	delete(all, "")
	return all
}

// nothingIsLost reads all files on each node. Each file must contain the numbers from 1 up to the last synced number. That number is taken
// from the given map or from the writer's current report, whichever is higher.
func (b bed) nothingIsLost(t *testing.T, before map[string]int) {
	t.Helper()
	wanted := b.synced(t)
	for file, number := range before {
		wanted[file] = max(wanted[file], number)
	}
	pods, _ := b.writersByNode(t)
	for file, number := range wanted {
		for node, pod := range pods {
			if last, then := b.countOn(t, pod, file, number); last < number {
				t.Errorf("on %s, %s has the numbers up to %d and then %.40q, and %d was synced", node, file, last, then, number)
			}
		}
	}
	t.Logf("whole up to the last numbers that were synced: %v", wanted)
}

// countOn returns the last number of the gapless sequence in a file, and the text that follows it. It rereads the file if that number is
// lower than expected, because ceph-fuse may return data at the wrong offset while another node appends to the file. Data that is really
// lost is missing on every read.
func (b bed) countOn(t *testing.T, pod, file string, wanted int) (last int, then string) {
	t.Helper()
	for range 5 {
		// Use dd instead of cat, because cat uses sendfile, which sees a stale size for a file that another node has open.
		text, err := b.Kubectl(t.Context(), "exec", pod, "--", "dd", "status=none", "bs=64k", "if=/numbers/"+file)
		must(t, err)
		if last, then = countUp(string(text)); last >= wanted {
			break
		}
	}
	return last, then
}

// countUp returns the last number of the gapless sequence in a text, and the text that follows it.
func countUp(text string) (last int, then string) {
	for {
		line, rest, whole := strings.Cut(text, "\n")
		if !whole || line != strconv.Itoa(last+1) {
			return last, text
		}
		last, text = last+1, rest
	}
}
