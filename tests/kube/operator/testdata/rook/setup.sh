# Creates the pools, the file system, the object store, and volumes as ceph-csi journals them.
set -e
pool() { printf 'osd pool create %s 4 4\nosd pool application enable %s %s\n' "$1" "$1" "$2"; }
{
  echo 'config set global mon_allow_pool_delete true'
  pool fast rbd
  printf 'osd pool create %s 4 4\n' files-metadata files-main
  for name in .rgw.root s3.rgw.{meta,log,control,otp,buckets.index,buckets.non-ec,buckets.data}; do
    pool "$name" rgw | sed '/create \./s/$/ --yes-i-really-mean-it/'
  done
  echo 'fs new files files-metadata files-main'
} | ceph
s3() { radosgw-admin --rgw-realm s3 --rgw-zonegroup s3 --rgw-zone s3 "$@" > /dev/null; }
s3 realm create --default
s3 zonegroup create --master
s3 zone create --master
s3 period update --commit
s3 user create --uid obc-photos --display-name photos --access-key PHOTOS --secret photos-secret
s3 user create --uid ann --display-name ann --access-key ANN --secret ann-secret --max-buckets 7
s3 user create --uid rgw-admin-ops-user --display-name ops --caps 'users=*'
s3 user create --uid dashboard-admin --display-name dashboard --system
for user in csi-{rbd,cephfs}-{node,provisioner}.1 crash ceph-exporter rbd-mirror-peer; do
  echo "auth get-or-create client.$user mon 'allow r'"
done | ceph > /dev/null
s3 quota set --quota-scope user --uid ann --max-size 1G
s3 quota enable --quota-scope user --uid ann
ceph osd pool set-quota fast max_bytes 10G
ceph osd pool set fast compression_mode passive

volume=csi-vol-{{.VolumeUUID}} snapshot=csi-snap-{{.SnapshotUUID}}
mkdir -p /tmp/files
echo old > /tmp/files/kept
mkfs.ext4 -q -F -d /tmp/files /tmp/disk 64M
rbd import --no-progress --image-feature layering /tmp/disk fast/$volume
rbd snap create --no-progress fast/$volume@$snapshot
rbd clone --rbd-default-clone-format 2 --image-feature layering,deep-flatten fast/$volume@$snapshot fast/$snapshot
rbd snap rm --no-progress fast/$volume@$snapshot
rbd snap create --no-progress fast/$snapshot@$snapshot
until ceph fs subvolumegroup create files csi; do sleep 2; done
ceph fs subvolume create files $volume --group_name csi --size 67108864
python3 - "$(ceph fs subvolume getpath files $volume --group_name csi)" <<'END'
import cephfs, rados, rbd, sys
volume, snapshot = "{{.VolumeUUID}}", "{{.SnapshotUUID}}"
with rados.Rados(conffile="") as cluster:
    def journal(pool, name, entries):
        with rados.WriteOpCtx() as op:
            pool.set_omap(op, tuple(entries), tuple(value.encode() for value in entries.values()))
            pool.operate_write_op(op, name)
    images, files = cluster.open_ioctx("fast"), cluster.open_ioctx("files-metadata")
    files.set_namespace("csi")
    for pool, name in (images, "block"), (files, "shared"):
        journal(pool, "csi.volumes.default", {"csi.volume." + name: volume})
        journal(pool, "csi.volume." + volume, {"csi.volname": name, "csi.imagename": "csi-vol-" + volume})
    with rbd.Image(images, "csi-vol-" + volume) as image:
        journal(images, "csi.volume." + volume, {"csi.imageid": image.id()})
    journal(images, "csi.snaps.default", {"csi.snap.before": snapshot})
    journal(images, "csi.snap." + snapshot,
            {"csi.snapname": "before", "csi.imagename": "csi-snap-" + snapshot, "csi.source": "csi-vol-" + volume})
    rbd.RBD().create(images, "written", 1 << 30)
with cephfs.LibCephFS(conffile="") as fs:
    file = fs.open(sys.argv[1] + "/kept", "w", 0o644)
    fs.write(file, b"old\n", 0)
    fs.close(file)
END
