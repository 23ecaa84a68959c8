package operator

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/tests/harness/checkout"
)

const (
	sharedClaim = `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s, namespace: %s},
spec: {storageClassName: holdfast-cephfs, volumeName: %q, accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}}`
	shareUsers = `{apiVersion: v1, kind: Secret, metadata: {name: holdfast-share-users, namespace: family},
stringData: {ann: %s, bob: secret-of-bob}}`
	shareOfClaim = `{apiVersion: holdfast.io/v1alpha1, kind: Share, metadata: {name: %s}, spec: {claimName: %[1]s, %s}}`

	// The test assigns and routes these addresses, as a load balancer would.
	photosAddress, mediaAddress = "10.198.0.1", "10.198.0.2"
)

// shareWriter appends numbers to a locked file, and prints each one once it is synced.
const shareWriter = `
import fcntl, itertools, os, time
file = os.open("/mnt/media/numbers", os.O_WRONLY | os.O_CREAT, 0o644)
fcntl.lockf(file, fcntl.LOCK_EX)
for n in itertools.count(1):
    os.write(file, b"%d\n" % n)
    os.fsync(file)
    print(n, flush=True)
    time.sleep(0.5)
`

// family is a tenant's namespace with two Shares, and their client.
type family struct {
	bed
	laptop laptop
}

func TestShares(t *testing.T) {
	b := newBed(t)
	must(t, b.Tutorial(t.Context(), b.NodeNames(), t.Logf))
	b.patchSpec(t, `{"toolbox": {"enabled": true}}`)
	f := family{bed{b.Cluster, "family"}, b.bootLaptop(t)}
	b.tell(t, []chapter{
		{"a tenant shares two claims", f.testCreation},
		{"users and networks get only their rights", f.testAccess},
		{"a deleted folder is among the previous versions", f.testVersions},
		{"SMB users can change a pod's files, and the status has the limits", f.testPods},
		{"wrong Shares and foreign claims are refused", f.testRefusals},
		{"a new password and a removed protocol take effect", f.testChanges},
		{"no confirmed write is lost with a pod or a node", f.testFailures},
		{"a deleted claim stays until its Share is deleted", f.testDeletion},
	})
}

// share applies a Share as the namespace's tenant.
func (b bed) share(t *testing.T, name, spec string) error {
	_, err := b.KubectlInput(t.Context(), strings.NewReader("---\n"+fmt.Sprintf(shareOfClaim, name, spec)),
		"--namespace", b.namespace, "--as", b.namespace, "apply", "--filename=-")
	return err
}

func (b bed) addTenant(t *testing.T) {
	b.kubectl(t, "create", "namespace", b.namespace)
	b.kubectl(t, "create", "rolebinding", "shares", "--clusterrole=holdfast-shares-edit", "--user", b.namespace)
}

func (b bed) awaitShare(t *testing.T, name, reason string) (status v1alpha1.ShareStatus) {
	t.Helper()
	eventually(t, "the Share "+name+" with the reason "+reason, func() (bool, string) {
		var s v1alpha1.Share
		must(t, b.KubectlJSON(t.Context(), &s, "--namespace", b.namespace, "get", "share", name))
		status = s.Status
		ready := meta.FindStatusCondition(status.Conditions, v1alpha1.Ready)
		return ready != nil && ready.ObservedGeneration == s.Generation && ready.Reason == reason, ready.String()
	})
	return status
}

// route sends each address to the node of its server.
func (f family) route(t *testing.T) {
	for name, address := range map[string]string{"photos": photosAddress, "media": mediaAddress} {
		if node := f.kubectl(t, "get", "share", name, "--output=jsonpath={.status.node}"); node != "" {
			via := f.kubectl(t, "get", "node", node, "--output=jsonpath={.status.addresses[0].address}")
			f.laptop.run(t, "ip route replace "+address+" via "+via)
		}
	}
}

func smbclient(login, commands string) string {
	return fmt.Sprintf("smbclient --configfile=/dev/null //%s/photos --user=%s --command='%s'", photosAddress, login, commands)
}

func (f family) testCreation(t *testing.T, system bed) {
	f.addTenant(t)
	must(t, f.share(t, "photos", "smb: {write: [ann], read: [bob]}, nfs: {allow: [10.0.0.0/8], readOnly: true}"))
	must(t, f.share(t, "media", "nfs: {allow: ["+f.laptop.address+"]}, service: {loadBalancerSourceRanges: [10.0.0.0/8]}"))
	f.awaitShare(t, "photos", v1alpha1.ReasonClaimUnusable)
	f.apply(t, fmt.Sprintf(sharedClaim, "photos", f.namespace, ""))
	f.apply(t, fmt.Sprintf(sharedClaim, "media", f.namespace, ""))
	f.awaitShare(t, "photos", v1alpha1.ReasonPasswordMissing)
	system.awaitHealth(t, string(codes.ShareDown))
	f.apply(t, fmt.Sprintf(shareUsers, "secret-of-ann"))
	for name, address := range map[string]string{"photos": photosAddress, "media": mediaAddress} {
		system.kubectl(t, "patch", "service", f.awaitShare(t, name, v1alpha1.ReasonNoAddress).Server, "--subresource=status", "--type=merge",
			"--patch", fmt.Sprintf(`{"status": {"loadBalancer": {"ingress": [{"ip": %q}]}}}`, address))
	}
	photos, media := f.awaitShare(t, "photos", v1alpha1.ReasonWorks), f.awaitShare(t, "media", v1alpha1.ReasonWorks)
	f.route(t)
	f.laptop.await(t, smbclient("ann%secret-of-ann", "ls")) // kube-proxy needs some time
	f.laptop.run(t, fmt.Sprintf("cd /mnt; mkdir photos view media\n"+
		"mount -t cifs -o username=ann,pass=secret-of-ann,seal,hard,cache=none,iocharset=utf8 %s photos\n"+
		"mount -t nfs4 %s view\nmount -t nfs4 %s media", photos.SMB.Path, photos.NFS.Path, media.NFS.Path))
	t.Log("\n" + f.kubectl(t, "get", "shares", "--output=wide"))
}

func (f family) testAccess(t *testing.T, system bed) {
	f.laptop.run(t, "cd /mnt; cp /usr/bin/bash photos/a; cmp /usr/bin/bash view/a; test ! -e media/a")
	f.laptop.run(t, "for share in photos media; do df -h --output=size /mnt/$share | grep 1.0G; done")
	f.laptop.run(t, smbclient("bob%secret-of-bob", "get a /mnt/copy")+"; cmp /usr/bin/bash /mnt/copy")
	f.laptop.fails(t, smbclient("bob%secret-of-bob", "put /mnt/copy b"), "NT_STATUS_ACCESS_DENIED")
	f.laptop.fails(t, smbclient("ann%secret-of-bob", "ls"), "NT_STATUS_LOGON_FAILURE")
	f.laptop.fails(t, "touch /mnt/view/b", unix.EROFS.Error())
	f.kubectl(t, "wait", "share/photos", "--for=jsonpath={.status.smb.clients[0]}=ann@"+f.laptop.address, "--timeout=5m")

	f.laptop.run(t, "umount /mnt/view")
	// Through the cluster IP, the laptop gets a node's address, as any pod would. On the server's own node, that is an address of the pods'
	// network, which these nodes do not declare; the Share can only warn of it.
	photos := f.awaitShare(t, "photos", v1alpha1.ReasonWorks)
	if !strings.Contains(fmt.Sprint(photos.Warnings), "10.0.0.0/8") {
		t.Errorf("pods are in the allowed network, and the warnings are %q", photos.Warnings)
	}
	inside := system.kubectl(t, "get", "service", photos.Server, "-o=jsonpath={.spec.clusterIP}")
	other := slices.DeleteFunc(f.NodeNames(), func(node string) bool { return node == photos.Node })[0]
	f.laptop.run(t, "ip route add "+inside+" via "+f.kubectl(t, "get", "node", other, "--output=jsonpath={.status.addresses[0].address}"))
	f.laptop.fails(t, "mount -t nfs4 "+inside+":/photos /mnt/view", unix.ENOENT.Error())
	must(t, f.share(t, "photos", "smb: {write: [ann], read: [bob]}, nfs: {allow: [10.199.0.99], readOnly: true}"))
	f.laptop.fails(t, "mount -t nfs4 "+f.awaitShare(t, "photos", v1alpha1.ReasonWorks).NFS.Path+" /mnt/view", unix.ENOENT.Error())
	shown := system.kubectl(t, "logs", "--tail=-1", "--selector=app.kubernetes.io/name in (holdfast-share,holdfast-operator)") +
		f.kubectl(t, "get", "shares,events,pods", "--all-namespaces", "--output=yaml")
	if strings.Contains(shown, "secret-of") {
		t.Error("a password is in a log or an object")
	}
}

func (f family) testVersions(t *testing.T, system bed) {
	f.laptop.run(t, "cd /mnt/photos; mkdir -p gone/deep; echo old-text > gone/deep/file; sync gone/deep/file")
	volume := f.kubectl(t, "get", "persistentvolumeclaim/photos", "--output=jsonpath={.spec.volumeName}")
	path := strings.Split(f.kubectl(t, "get", "persistentvolume", volume, "--output=jsonpath={.spec.csi.volumeAttributes.subvolumePath}"), "/")
	system.tools(t, "ceph fs subvolume snapshot create cephfs "+path[3]+" monday --group_name "+path[2])
	list := smbclient("bob%secret-of-bob", "allinfo a") + " | grep ^@GMT"
	f.laptop.await(t, "rm -rf /mnt/photos/gone; test ! -e /mnt/photos/gone; "+list)
	version := regexp.MustCompile(`@GMT\S+`).FindString(f.laptop.run(t, list))
	f.laptop.run(t, smbclient("bob%secret-of-bob", "get "+version+"/gone/deep/file /mnt/copy")+"; grep old-text /mnt/copy")
}

func (f family) testPods(t *testing.T, _ bed) {
	run := func(security, script string) {
		f.apply(t, fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {name: writer, namespace: family}, spec: {restartPolicy: Never,
securityContext: {runAsUser: 999, runAsGroup: 999, %s}, volumes: [{name: v, persistentVolumeClaim: {claimName: photos}}],
containers: [{name: c, image: "holdfast:dev", volumeMounts: [{name: v, mountPath: /v}], command: [sh, -ec, %q]}]}}`, security, script))
		f.kubectl(t, "wait", "pod/writer", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=9m")
		f.kubectl(t, "delete", "pod/writer")
	}
	run("", "umask 077; echo key > /v/key; mkdir -m 755 /v/pod; echo log > /v/pod/10:00.log; chmod 644 /v/pod/*")
	f.laptop.await(t, "grep log /mnt/photos/pod/10*00.log; truncate -cs 0 /mnt/photos/pod/10*00.log; rm -r /mnt/photos/pod")
	f.laptop.run(t, "if cat /mnt/photos/key; then false; fi")
	run("", "rm /v/key")
	f.laptop.run(t, "echo client > /mnt/photos/note")
	run("fsGroup: 555", "echo pod >> /v/note")
	f.laptop.await(t, "grep pod /mnt/photos/note; echo client >> /mnt/photos/note; rm /mnt/photos/note")
	photos, media := f.awaitShare(t, "photos", v1alpha1.ReasonWorks), f.awaitShare(t, "media", v1alpha1.ReasonWorks)
	if !strings.Contains(fmt.Sprint(photos.SMB.Limits), "flock") || photos.Space != v1alpha1.ShareHasSpace || len(photos.Warnings) > 0 {
		t.Errorf("the status is %+v, with %+v", photos, photos.SMB)
	}
	const illegal = "10044"
	program, err := os.ReadFile(checkout.Path("tests/machine/cluster/testdata/nfsclient.py")) // the laptop may not see the checkout
	must(t, err)
	got := f.laptop.run(t, "python3 - "+mediaAddress+" media delegation << 'END'\n"+string(program)+"END")
	t.Logf("a directory delegation gets the status %s", got)
	if strings.Contains(got, illegal) != strings.Contains(fmt.Sprint(media.NFS.Limits), "directory_delegations") {
		t.Errorf("the limits are %q", media.NFS.Limits)
	}
}

func (f family) testRefusals(t *testing.T, _ bed) {
	other := bed{f.Cluster, "other"}
	other.addTenant(t)
	for _, spec := range []string{
		"service: {}", "smb: {}", "nfs: {allow: []}", "smb: {write: [ann]}, nfs: {allow: [10.0.0.1]}", "smb: {write: [ann], read: [ann]}",
		`smb: {write: ["ann\n[b]"]}`, "smb: {read: [ann], timeMachine: true}", "smb: {read: [ann], usersSecret: family/users}",
	} {
		if err := other.share(t, "photos", spec); !strings.Contains(fmt.Sprint(err), "is invalid") {
			t.Errorf("%s: %v", spec, err)
		}
	}
	volume := f.kubectl(t, "get", "persistentvolumeclaim/photos", "--output=jsonpath={.spec.volumeName}")
	other.apply(t, fmt.Sprintf(sharedClaim, "photos", other.namespace, volume))
	for _, name := range []string{"photos", "media"} {
		must(t, other.share(t, name, "nfs: {allow: [10.0.0.0/8]}"))
		if status := other.awaitShare(t, name, v1alpha1.ReasonClaimUnusable); status.Server != "" {
			t.Errorf("another namespace shares %s: %+v", name, status)
		}
	}
	other.kubectl(t, "delete", "shares", "--all")
	for _, request := range []string{"get secret/family", "get secrets", "label persistentvolumeclaim/photos a=b"} {
		_, err := f.Kubectl(t.Context(), strings.Fields("-n family --as=system:serviceaccount:holdfast-system:holdfast-operator "+request)...)
		if !regexp.MustCompile("Forbidden|holdfast-shared-claims").MatchString(fmt.Sprint(err)) {
			t.Errorf("the operator: %s: %v", request, err)
		}
	}
}

func (f family) testChanges(t *testing.T, _ bed) {
	// On a hard mount, Linux repeats a refused login forever instead of returning an error.
	f.laptop.run(t, "umount /mnt/photos; mount -t cifs -o username=ann,pass=secret-of-ann,seal,soft //"+photosAddress+"/photos /mnt/photos\n"+
		"touch /mnt/photos/b")
	f.apply(t, fmt.Sprintf(shareUsers, "another-secret"))
	f.laptop.await(t, smbclient("ann%another-secret", "ls"))
	f.laptop.await(t, "if touch /mnt/photos/b; then false; fi; umount /mnt/photos")
	must(t, f.share(t, "photos", "smb: {write: [ann]}"))
	if status := f.awaitShare(t, "photos", v1alpha1.ReasonWorks); status.NFS != nil {
		t.Errorf("NFS remains: %+v", status.NFS)
	}
	f.laptop.fails(t, smbclient("bob%secret-of-bob", "ls"), "NT_STATUS_LOGON_FAILURE")
}

// awaitWrites waits until the writer has synced more numbers, and returns the last one.
func (f family) awaitWrites(t *testing.T, after string) (last int) {
	t.Helper()
	started, first := time.Now(), -1
	eventually(t, "writes after "+after, func() (bool, string) {
		f.route(t)
		var err error
		last, err = strconv.Atoi(f.laptop.run(t, "tail -n 1 /mnt/synced"))
		must(t, err)
		if first < 0 {
			first = last
		}
		return last > first+2, f.kubectl(t, "get", "shares", "--output=wide")
	})
	t.Logf("NFS continues %s after %s", time.Since(started).Round(time.Second), after)
	return last
}

func (f family) testFailures(t *testing.T, system bed) {
	f.laptop.run(t, "echo 0 > /mnt/synced; setsid --fork python3 -c '"+shareWriter+"' >> /mnt/synced 2>&1")
	f.awaitWrites(t, "its start")
	system.kubectl(t, "delete", "pods", "--selector=app.kubernetes.io/name in (holdfast-share,holdfast-operator)")
	f.awaitWrites(t, "the deletion of the pods")

	old := f.awaitShare(t, "media", v1alpha1.ReasonWorks)
	state := system.tools(t, "rados -p .holdfast -N shares get "+strings.Replace(old.Server, "share", "state", 1)+" -")
	clients := regexp.MustCompile(`[\d.]+:0/\d+`).FindAllString(state, -1)
	must(t, f.SetCable(t.Context(), old.Node, false))
	f.awaitWrites(t, "a cut cable")
	moved := f.awaitShare(t, "media", v1alpha1.ReasonWorks)
	fenced := system.ceph(t, system.monitorOn(t, moved.Node), "osd", "blocklist", "ls")
	if len(clients) != 3 || slices.ContainsFunc(clients, func(c string) bool { return !strings.Contains(fenced, c) }) {
		t.Errorf("the old server had the clients %q, and the blocklist is:\n%s", clients, fenced)
	}
	must(t, f.SetCable(t.Context(), old.Node, true))
	eventually(t, "the end of the old pod", func() (bool, string) {
		left := system.kubectl(t, "get", "pods", "--selector="+pods.LabelShare, "--output=name")
		return len(strings.Fields(left)) == 2, left
	})
	f.awaitShare(t, "photos", v1alpha1.ReasonWorks)
	last := f.awaitWrites(t, "the node's return")
	f.laptop.await(t, smbclient("ann%another-secret", "get a /mnt/copy")+"; cmp /usr/bin/bash /mnt/copy")

	f.apply(t, `{apiVersion: v1, kind: Pod, metadata: {name: reader, namespace: family}, spec: {restartPolicy: Never,
volumes: [{name: v, persistentVolumeClaim: {claimName: media}}],
containers: [{name: c, image: "holdfast:dev", command: [cat, /v/numbers], volumeMounts: [{name: v, mountPath: /v}]}]}}`)
	f.kubectl(t, "wait", "pod/reader", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=9m")
	if stored, then := countUp(f.kubectl(t, "logs", "reader") + "\n"); stored < last {
		t.Errorf("%d numbers were synced, but a pod reads %d and then %q", last, stored, then)
	}
	f.kubectl(t, "delete", "pod/reader")
}

func (f family) testDeletion(t *testing.T, system bed) {
	f.kubectl(t, "delete", "persistentvolumeclaim/media", "--wait=false")
	f.kubectl(t, "wait", "persistentvolumeclaim/media", "--for=jsonpath={.metadata.finalizers[0]}=holdfast.io/share", "--timeout=5m")
	f.awaitWrites(t, "the deletion of the claim")
	f.laptop.await(t, "pkill python3 || true; umount /mnt/media")
	f.kubectl(t, "delete", "shares", "--all")
	eventually(t, "only the other claim", func() (bool, string) {
		left := f.kubectl(t, "get", "persistentvolumeclaims", "--output=jsonpath={.items[*].metadata['name','finalizers']}")
		return left == `photos ["kubernetes.io/pvc-protection"]`, left
	})
	eventually(t, "no object, Ceph user or health check of a share", func() (bool, string) {
		left := system.kubectl(t, "get", "services,deployments,pods,secrets,volumeattachments", "--output=name") +
			system.ceph(t, "a", "auth", "ls") + system.status(t, "checks")
		found := regexp.MustCompile(`.*(share-|SHARE-|volumeattachment).*`).FindString(left)
		return found == "", found
	})
}
