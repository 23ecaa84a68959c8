package operator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/harness/manual"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// movedClaim is the application's claim. Its arguments are the class, the volume mode and the size.
const movedClaim = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], storageClassName: %s, volumeMode: %s, resources: {requests: {storage: %s}}}
`

// movedApp is the application. Its argument says how the container uses the volume.
const movedApp = `---
apiVersion: apps/v1
kind: Deployment
metadata: {name: app}
spec:
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: ` + cluster.BusyboxImage + `, command: [sleep, "9999"], %s}]
      volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]
`

// testMoveVolume runs the section "Move a volume" of docs/guides/moving-from-rook.md. The old volumes are Holdfast's too, and the Job uses
// Holdfast's image, which is based on Debian, because the nodes cannot pull images.
func testMoveVolume(t *testing.T, b bed) {
	blocks, _ := manual.Read(t, "docs/guides/moving-from-rook.md")
	blocks = slices.DeleteFunc(blocks, func(block manual.Block) bool { return block.Section != "Move a volume" })
	if len(blocks) != 5 {
		t.Fatalf("the section has %d blocks", len(blocks))
	}
	stop, rawBlock, wait, rename := blocks[0].Text, blocks[2].Text, strings.Replace(blocks[3].Text, "24h", "5m", 1), blocks[4].Text
	fileJob := strings.NewReplacer("holdfast-ceph-block", "block", "10Gi", "256Mi", "debian:13-slim", cluster.HoldfastImage).
		Replace(blocks[1].Text)
	const indent = "\n        "
	head, rest, _ := strings.Cut(fileJob, indent+"  args:")
	_, tail, _ := strings.Cut(rest, "\n      volumes:")
	blockJob := strings.Replace(head, "\n  accessModes:", "\n  volumeMode: Block\n  accessModes:", 1) +
		strings.ReplaceAll("\n"+rawBlock, "\n", indent+"  ") + "\n      volumes:" + tail

	for _, c := range []struct{ mode, class, job, use, write, read string }{
		{"Filesystem", "holdfast-cephfs", fileJob, "volumeMounts: [{name: v, mountPath: /v}]",
			"mkdir /v/d; head -c 3000000 /dev/urandom > /v/d/f; chown 1234:56 /v/d/f; chmod 640 /v/d/f; ln -s d/f /v/l; ln /v/d/f /v/h; sync",
			"sha256sum /v/l; stat -c '%u %g %a %h %Y' /v/h"},
		{"Block", "block", blockJob, "volumeDevices: [{name: v, devicePath: /dev/v}]",
			"dd if=/dev/urandom of=/dev/v bs=1M seek=50 count=9 conv=fsync", "head -c 134217728 /dev/v | sha256sum"},
	} {
		app := b
		app.namespace = "move-" + strings.ToLower(c.mode)
		b.kubectl(t, "create", "namespace", app.namespace)
		const start = "kubectl scale deployment app --replicas=1\nkubectl rollout status deployment app --timeout=5m\n"
		app.script(t, "kubectl apply -f -\n"+start, fmt.Sprintf(movedClaim+movedApp, c.class, c.mode, "128Mi", c.use))
		inApp := func(script string) string { return app.kubectl(t, "exec", "deployment/app", "--", "sh", "-ec", script) }
		inApp(c.write)
		before := inApp(c.read)
		out := app.script(t, stop+"kubectl wait pod -l app=app --for=delete --timeout=2m\nkubectl apply -f -\n"+wait+
			"kubectl logs job/copy-data --tail=1 | grep -x verified\n"+rename+`echo "$OLD $NEW"`, c.job)
		app.script(t, "kubectl apply -f -\n"+start, fmt.Sprintf(movedClaim, "block", c.mode, "256Mi"))
		words := strings.Fields(out)
		old, moved := words[len(words)-2], words[len(words)-1]
		if got := app.kubectl(t, "get", "pvc/data", "--output=jsonpath={.spec.volumeName}"); got != moved || got == old {
			t.Errorf("%s: the claim has the volume %s, want %s", c.mode, got, moved)
		}
		if after := inApp(c.read); after != before {
			t.Errorf("%s: the content was\n%s\nand is\n%s", c.mode, before, after)
		}
		if got := b.kubectl(t, "get", "pv", old, "--output=jsonpath={.status.phase}"); got != "Released" {
			t.Errorf("%s: the old volume is %s", c.mode, got)
		}
	}
}

// script runs shell commands, in which kubectl uses the bed's namespace, and returns their output. The first failure stops them.
func (b bed) script(t *testing.T, commands, stdin string) string {
	t.Helper()
	arguments := []string{"-ec", "KUBECTL=(\"$@\")\nkubectl() { \"${KUBECTL[@]}\" \"$@\"; }\n" + commands, "bash"}
	result, err := command.System{}.Run(t.Context(), command.Cmd{
		Name: "bash", Args: append(arguments, b.KubectlCommand("--namespace", b.namespace)...), Stdin: strings.NewReader(stdin),
	})
	if err != nil {
		t.Fatalf("%v\n%s", err, result.Stdout)
	}
	return string(result.Stdout)
}
