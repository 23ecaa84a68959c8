# Runs inside the image: starts a cluster, and uses each daemon and the manager's modules.
# shellcheck shell=bash
export HOLDFAST_DATA_DIR=/var/tmp/cluster
holdfast up --no-csi --agent=false --osds 1 --s3

# eventually COMMAND... repeats a command while the manager restarts with another set of modules.
eventually() {
  for _ in $(seq 60); do "$@" > /tmp/out 2>&1 && return; sleep 2; done
  echo "$*: $(cat /tmp/out)"
  exit 1
}

holdfast ceph config set mgr mgr/prometheus/server_addr 127.0.0.1
for module in status crash iostat prometheus balancer devicehealth; do holdfast ceph mgr module enable "$module"; done
eventually python3 -c 'import urllib.request as r; assert b"ceph_osd_up" in r.urlopen("http://127.0.0.1:9283/metrics").read()'
eventually holdfast ceph fs volume ls
eventually holdfast ceph fs status
eventually holdfast ceph crash ls
eventually holdfast ceph balancer status
eventually holdfast ceph device monitoring on
holdfast ceph -- mgr dump --format json | python3 -c '
import json, sys
modules = {m["name"]: m for m in json.load(sys.stdin)["available_modules"]}
for name in "volumes status crash iostat prometheus balancer devicehealth".split():
    assert modules[name]["can_run"], modules[name]["error_string"]'
health=$(holdfast ceph health detail)
[[ $health != *MGR_MODULE* ]] || { echo "$health"; exit 1; }
holdfast ceph status
holdfast down
