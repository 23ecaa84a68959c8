package operator

import (
	"strings"
	"testing"
)

// bucketBackup backs up the claim of testBuckets. The nodes have no DNS, so a policy gives the Jobs the gateways' address.
const bucketBackup = `apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: gateway-address}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    objectSelector: {matchExpressions: [{key: holdfast.io/run, operator: Exists}]}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}]
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          [JSONPatch{op: 'add', path: '/spec/hostAliases',
          value: [{'ip': dyn('ADDRESS'), 'hostnames': dyn(['ceph-rgw-objects.holdfast-system.svc'])}]}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: gateway-address}
spec: {policyName: gateway-address}
---
apiVersion: v1
kind: Pod
metadata: {name: offsite, namespace: default}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: server
      image: holdfast:dev
      command: [rclone, serve, restic, "--addr=:8000", /data]
      readinessProbe: {tcpSocket: {port: 8000}, periodSeconds: 1}
      volumeMounts: [{name: rclone, mountPath: /usr/bin/rclone, readOnly: true}, {name: data, mountPath: /data}]
  volumes: [{name: rclone, hostPath: {path: /usr/bin/rclone, type: File}}, {name: data, emptyDir: {}}]
`

const bucketProtection = `apiVersion: v1
kind: Secret
metadata: {name: restic, namespace: default}
stringData: {RESTIC_REPOSITORY: "rest:http://SERVER:8000/shop", RESTIC_PASSWORD: correct}
---
apiVersion: holdfast.io/v1alpha1
kind: VolumeProtection
metadata: {name: buckets, namespace: default}
spec: {bucketSelector: {}, backups: {yearly: 2}, repository: {secretName: restic}, job: {runAs: {user: 1000, group: 1000}}}
`

// bucketRestore has a pod that starts as soon as the new claim has a Secret, and must then find all objects.
const bucketRestore = `apiVersion: holdfast.io/v1alpha1
kind: VolumeRestore
metadata: {name: copy, namespace: default}
spec: {repository: {secretName: restic}, backup: {volume: shop}, claim: {name: copy, storageClassName: holdfast-bucket}}
---
apiVersion: v1
kind: Pod
metadata: {name: reader, namespace: default}
spec:
  restartPolicy: Never
  hostAliases: [{ip: ADDRESS, hostnames: [ceph-rgw-objects.holdfast-system.svc]}]
  containers:
    - name: reader
      image: holdfast:dev
      command: [sh, -ec]
      args:
        - |
          rclone cat --quiet ":s3,provider=Ceph,env_auth=true,endpoint='$AWS_ENDPOINT_URL':$BUCKET_NAME/1"
          ! RESTIC_REPOSITORY=rest:http://SERVER:8000/shop RESTIC_PASSWORD=correct restic dump latest /bucket.json | grep key
      envFrom: [{secretRef: {name: copy}}, {configMapRef: {name: copy}}]
      env: [{name: HOME, value: /tmp}]
      volumeMounts: [{name: rclone, mountPath: /usr/bin/rclone, readOnly: true}]
  volumes: [{name: rclone, hostPath: {path: /usr/bin/rclone, type: File}}]
`

func testBucketBackup(t *testing.T, b bed) {
	kubectl := func(arguments ...string) string {
		return b.kubectl(t, append([]string{"--namespace=default"}, arguments...)...)
	}
	address, server := b.kubectl(t, "get", "service", "ceph-rgw-objects", "--output=jsonpath={.spec.clusterIP}"), ""
	apply := func(manifest string) {
		manifest = strings.NewReplacer("ADDRESS", address, "SERVER", server).Replace(manifest)
		_, err := b.KubectlInput(t.Context(), strings.NewReader(manifest), "apply", "--filename=-")
		must(t, err)
	}
	await := func(object, field, want string) {
		eventually(t, object+" with "+field+" "+want, func() (bool, string) {
			got := kubectl("get", object, "--output=jsonpath={.status."+field+"}")
			return got != "" && strings.HasPrefix(got, want), kubectl("get", object, "--output=jsonpath={.status}")
		})
	}
	apply(bucketBackup)
	kubectl("wait", "pod/offsite", "--for=condition=Ready", "--timeout=110s")
	eventually(t, "the policy to give pods the address", func() (bool, string) {
		out := kubectl("run", "probe", "--image=none", "--labels=holdfast.io/run=probe", "--dry-run=server", "--output=json")
		return strings.Contains(out, address), out
	})
	server = kubectl("get", "pod/offsite", "--output=jsonpath={.status.podIP}")
	apply(bucketProtection)
	await("volumeprotection/buckets", "claims[0].lastTest", "")
	kubectl("delete", "volumeprotection", "buckets")
	apply(bucketRestore)
	await("volumerestore/copy", `conditions[?(@.type=="Ready")].reason`, "Restored")
	await("pod/reader", "phase", "Succeeded")
	if read := kubectl("logs", "reader"); !strings.Contains(read, "order 1") {
		t.Errorf("the new bucket has %q", read)
	}
	if left := kubectl("get", "secrets,configmaps", "--output=name"); strings.Contains(left, "restoring") {
		t.Errorf("the restore has left its keys:\n%s", left)
	}
	kubectl("annotate", "obc", "copy", "holdfast.io/delete=yes")
	kubectl("delete", "pod/reader", "pod/offsite", "secret/restic", "volumerestore/copy", "obc/copy", "--timeout=110s")
	b.kubectl(t, "delete", "mutatingadmissionpolicy,mutatingadmissionpolicybinding", "gateway-address")
}
