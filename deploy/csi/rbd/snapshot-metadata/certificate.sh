#!/bin/sh
# Creates the certificate of the snapshot metadata service for backup tools. Prints the sidecar's Secret, and the
# SnapshotMetadataService with the CA certificate that the tools must trust.
#   certificate.sh DIR | kubectl apply -f -
# DIR stores the CA: ca.key, which must stay private, and ca.crt, both valid for ten years. The service's certificate is
# valid for one year: rerun the script with the same DIR before it expires. Requires openssl.
set -eu
cd "${1:?usage: certificate.sh DIR}"
umask 077
name=holdfast-csi-rbd-snapshot-metadata
host=$name.holdfast-system.svc

if [ ! -e ca.key ]; then
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 3650 \
    -subj "/CN=$name authority" -keyout ca.key -out ca.crt >&2
fi
openssl req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes \
  -subj "/CN=$name" -keyout tls.key -out tls.csr >&2
cat > tls.ext <<EOF
basicConstraints = CA:FALSE
extendedKeyUsage = serverAuth
subjectAltName = DNS:$host, DNS:$host.cluster.local
EOF
openssl x509 -req -in tls.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 365 -extfile tls.ext -out tls.crt >&2

text() { openssl base64 -A -in "$1"; }
cat <<EOF
apiVersion: v1
kind: Secret
metadata: {name: $name, namespace: holdfast-system}
type: kubernetes.io/tls
data:
  tls.crt: $(text tls.crt)
  tls.key: $(text tls.key)
---
apiVersion: cbt.storage.k8s.io/v1beta1
kind: SnapshotMetadataService
metadata: {name: rbd.csi.holdfast.io}
spec:
  address: $host:6443
  audience: rbd.csi.holdfast.io # what a tool's token must be for
  caCert: $(text ca.crt)
EOF
rm tls.key tls.csr tls.ext
