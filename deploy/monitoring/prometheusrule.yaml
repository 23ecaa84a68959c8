# `make generate` writes this file from pkg/health/alerts. docs/guides/monitoring.md explains how to use it.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: holdfast
  namespace: holdfast-system
spec:
  groups:
  - name: holdfast
    rules:
    - alert: HoldfastDataUnavailable
      annotations:
        fix: '{{ if eq $labels.code "HF-DATA-UNAVAILABLE" }}Bring the missing OSDs
          back (see HF-OSD-DOWN). Do not mark an OSD as lost while it may still come
          back.{{ else if eq $labels.code "HF-WRITES-STALLED" }}Repair the disk or
          controller that hangs. Resume stopped OSDs with `kill -CONT PID`, or use
          `kill -9 PID`: killed OSDs are restarted automatically. If the cluster is
          paused, run `ceph osd unpause`.{{ end }}'
        impact: '{{ if eq $labels.code "HF-DATA-UNAVAILABLE" }}Reads and writes of
          this data block until the placement groups are active. Blocking does not
          lose data.{{ else if eq $labels.code "HF-WRITES-STALLED" }}Programs that
          use volumes or buckets wait, or get I/O errors.{{ end }}'
        runbook_url: '{{ if eq $labels.code "HF-DATA-UNAVAILABLE" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-data-unavailable{{
          else if eq $labels.code "HF-WRITES-STALLED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-writes-stalled{{
          end }}'
        summary: '{{ if eq $labels.code "HF-DATA-UNAVAILABLE" }}Some placement groups
          are not active, because too few of their copies are available.{{ else if
          eq $labels.code "HF-WRITES-STALLED" }}A small test write has not completed
          for 15 seconds, although Ceph reports no cause. Ceph cannot notice that
          all its OSDs hang, because it relies on OSDs to report each other''s failures.{{
          end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-DATA-UNAVAILABLE|HF-WRITES-STALLED"})
        > 0
      for: 2m
      labels:
        severity: critical
    - alert: HoldfastDataDamaged
      annotations:
        fix: '{{ if eq $labels.code "HF-DATA-DAMAGED" }}If the bad copies have read
          or checksum errors and the others agree, Holdfast starts the repair within
          minutes, and HF-DATA-REPAIRED names the disk. Otherwise find out which copy
          is right before you run `ceph pg repair PGID`. For objects without a copy,
          first bring all OSDs back.{{ else if eq $labels.code "HF-VOLUME-LOST" }}Move
          the image out of the trash with `holdfast rbd -- trash restore POOL/ID`,
          or recover the file system (docs/guides/volumes.md). Otherwise delete the
          volume or snapshot, and restore a backup.{{ end }}'
        impact: '{{ if eq $labels.code "HF-DATA-DAMAGED" }}Some data may be unreadable.
          The other copies are normally good.{{ else if eq $labels.code "HF-VOLUME-LOST"
          }}The volume cannot be mounted, or the snapshot cannot be restored. Ceph
          has no other copy of it.{{ end }}'
        runbook_url: '{{ if eq $labels.code "HF-DATA-DAMAGED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-data-damaged{{
          else if eq $labels.code "HF-VOLUME-LOST" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-lost{{
          end }}'
        summary: '{{ if eq $labels.code "HF-DATA-DAMAGED" }}A scrub found copies that
          differ, or objects without any copy.{{ else if eq $labels.code "HF-VOLUME-LOST"
          }}The last search for orphans found a volume or snapshot whose data was
          removed outside of Holdfast, for example by `rbd rm` or with its pool.{{
          end }}'
      expr: |-
        max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-DATA-DAMAGED|HF-VOLUME-LOST"}) > 0
        or label_replace(max by (cluster, instance) (last_over_time(holdfast_csi_lost[20m])) > 0, "code", "HF-VOLUME-LOST", "", "")
      for: 5m
      labels:
        severity: critical
    - alert: HoldfastFull
      annotations:
        fix: '{{ if eq $labels.code "HF-POOL-FULL" }}1. Delete unneeded volumes and
          snapshots: `holdfast volume delete NAME`. 2. If you need all volumes, delete
          files on an RBD volume; `rm` will hang until the next step. 3. In another
          terminal, run `holdfast volume reclaim NAME --full`. This allows writes
          for a while so that `rm` finishes, then reclaims the space and restores
          the full ratio. 4. If an OSD is too full for that, or nothing can be deleted,
          add a disk: `holdfast osd prepare DISK --yes`.{{ else if eq $labels.code
          "HF-HOST-FULL" }}Free some space on this file system now. If daemons have
          exited, run `holdfast up` afterwards.{{ end }}'
        impact: '{{ if eq $labels.code "HF-POOL-FULL" }}Writes fail or block. Reads
          work, and volumes can be deleted. Deleting a file and trimming a file system
          are writes, so they block too.{{ else if eq $labels.code "HF-HOST-FULL"
          }}OSDs and monitors stop before they lose data. Stored data is intact.{{
          end }}'
        runbook_url: https://github.com/holdfast-storage/holdfast/blob/main/docs/runbooks.md#the-cluster-is-full
        summary: '{{ if eq $labels.code "HF-POOL-FULL" }}A pool or an OSD is full.{{
          else if eq $labels.code "HF-HOST-FULL" }}The file system that contains the
          cluster''s directory has almost no free space.{{ end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-POOL-FULL|HF-HOST-FULL"})
        > 0
      for: 1m
      labels:
        severity: critical
    - alert: HoldfastStorageDown
      annotations:
        fix: '{{ if eq $labels.code "HF-STACK-DOWN" }}Reconnect the missing disks.
          Then run `holdfast plan activate NAME`, or restart the agent.{{ else if
          eq $labels.code "HF-ARRAY-DOWN" }}Reconnect the missing disks, then run
          `holdfast plan activate STACK`. If a disk has died in a power cut, that
          command explains the risk of starting without it, and requires a confirmation.{{
          else if eq $labels.code "HF-VOLUME-DOWN" }}Stop the processes that use the
          mount point; the volume is then reattached automatically. If it is not,
          run `holdfast volume mount NAME PATH`. If you no longer need the mount,
          run `holdfast volume umount NAME`. On Kubernetes, the operator restarts
          the pods, or the status says why you must delete them.{{ end }}'
        impact: '{{ if eq $labels.code "HF-STACK-DOWN" }}The stack''s volume and file
          system cannot be used. The data is on the disks and is not modified.{{ else
          if eq $labels.code "HF-ARRAY-DOWN" }}If one array is missing, the stack''s
          volume cannot be used. The data is on the disks and is not modified.{{ else
          if eq $labels.code "HF-VOLUME-DOWN" }}Programs get errors at the mount point.
          The data that the volume had stored is unchanged.{{ end }}'
        runbook_url: '{{ if eq $labels.code "HF-STACK-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-stack-down{{
          else if eq $labels.code "HF-ARRAY-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-array-down{{
          else if eq $labels.code "HF-VOLUME-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-down{{
          end }}'
        summary: '{{ if eq $labels.code "HF-STACK-DOWN" }}A storage stack of this
          machine did not start. Too many of its disks are missing, or the present
          disks lack the newest data.{{ else if eq $labels.code "HF-ARRAY-DOWN" }}An
          array of a storage stack is not running, or the agent could not read the
          state of the arrays.{{ else if eq $labels.code "HF-VOLUME-DOWN" }}A volume
          that `holdfast volume mount` mounted on this machine is not mounted, or
          its mount or that of a PVC does not work.{{ end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-STACK-DOWN|HF-ARRAY-DOWN|HF-VOLUME-DOWN"})
        > 0
      for: 2m
      labels:
        severity: critical
    - alert: HoldfastServiceDown
      annotations:
        fix: '{{ if eq $labels.code "HF-MDS-DOWN" }}A restart takes a few seconds.
          If you have run `ceph fs fail`, undo it with `ceph fs set NAME joinable
          true`. If the file system is damaged, run `ceph tell mds.a damage ls`, and
          read Ceph''s page on disaster recovery before you repair anything.{{ else
          if eq $labels.code "HF-CSI-DOWN" }}The supervisor restarts the service.
          If the service keeps exiting, the log names the reason.{{ else if eq $labels.code
          "HF-MGR-DOWN" }}The manager is restarted automatically. If the manager keeps
          exiting, its log names the reason.{{ else if eq $labels.code "HF-ADDRESS-LOST"
          }}Give the machine its old address again, or move the cluster: `holdfast
          down`, then `holdfast up --ceph-addr NEWADDRESS`.{{ else if eq $labels.code
          "HF-SHARE-DOWN" }}Fix the cause in the message; the servers are restarted
          automatically. If their machine is down, start it, or let another one take
          over with `holdfast share address`. On Kubernetes, they always move.{{ end
          }}'
        impact: '{{ if eq $labels.code "HF-MDS-DOWN" }}CephFS volumes hang until a
          server is active again. RBD volumes work.{{ else if eq $labels.code "HF-CSI-DOWN"
          }}Volumes cannot be created, mounted or unmounted. Mounted volumes work.{{
          else if eq $labels.code "HF-MGR-DOWN" }}Reads and writes work. CephFS volumes
          cannot be created or deleted, and statistics do not change.{{ else if eq
          $labels.code "HF-ADDRESS-LOST" }}Volumes and buckets do not work. The stored
          data is unchanged.{{ else if eq $labels.code "HF-SHARE-DOWN" }}The share''s
          clients wait or get errors. The volume''s data is unchanged.{{ end }}'
        runbook_url: '{{ if eq $labels.code "HF-MDS-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-mds-down{{
          else if eq $labels.code "HF-CSI-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-csi-down{{
          else if eq $labels.code "HF-MGR-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-mgr-down{{
          else if eq $labels.code "HF-ADDRESS-LOST" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-address-lost{{
          else if eq $labels.code "HF-SHARE-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-share-down{{
          end }}'
        summary: '{{ if eq $labels.code "HF-MDS-DOWN" }}A metadata server of CephFS
          is not active or does not respond, the file system is damaged, read-only
          or missing, or it has fewer servers than its max_mds.{{ else if eq $labels.code
          "HF-CSI-DOWN" }}A CSI service should be running, but its socket does not
          respond.{{ else if eq $labels.code "HF-MGR-DOWN" }}No manager daemon is
          active.{{ else if eq $labels.code "HF-ADDRESS-LOST" }}The machine no longer
          has the IP address on which the cluster of `holdfast up` listens.{{ else
          if eq $labels.code "HF-SHARE-DOWN" }}The server of an SMB or NFS share does
          not respond, is starting, or cannot be checked.{{ end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-MDS-DOWN|HF-CSI-DOWN|HF-MGR-DOWN|HF-ADDRESS-LOST|HF-SHARE-DOWN"})
        > 0
      for: 5m
      labels:
        severity: critical
    - alert: HoldfastBlind
      annotations:
        fix: '{{ if eq $labels.code "HF-MON-UNREACHABLE" }}If a restart is in progress,
          wait for it. If a monitor keeps exiting, its log names the reason, which
          is often a full disk.{{ else if eq $labels.code "HF-METRICS-SILENT" }}If
          the machine is down, start it. If the cluster is down, run `holdfast up`.
          If both are up, check the address and the certificate in Prometheus'' configuration.{{
          end }}'
        impact: '{{ if eq $labels.code "HF-MON-UNREACHABLE" }}The state of the cluster
          is unknown, and `holdfast status` shows old values. New volumes cannot be
          created. Mounted volumes may work for a while.{{ else if eq $labels.code
          "HF-METRICS-SILENT" }}While the metrics are missing, other problems on that
          machine raise no alerts. If the machine or the cluster is down, its volumes
          cannot be used.{{ end }}'
        runbook_url: '{{ if eq $labels.code "HF-MON-UNREACHABLE" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/runbooks.md#the-quorum-is-lost{{
          else if eq $labels.code "HF-METRICS-SILENT" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-metrics-silent{{
          end }}'
        summary: '{{ if eq $labels.code "HF-MON-UNREACHABLE" }}The monitors do not
          respond. Either none is running, or too few are running for a quorum, or
          the machine is overloaded.{{ else if eq $labels.code "HF-METRICS-SILENT"
          }}Prometheus gets no metrics from a process of Holdfast. Only Prometheus
          can notice this, so `holdfast status` never shows this code.{{ end }}'
      expr: |-
        max by (cluster, instance, code) (
          label_replace(holdfast_cluster_observation_age_seconds > 120 or holdfast_cluster_health{state="HEALTH_UNKNOWN"} == 1, "code",
        "HF-MON-UNREACHABLE", "", "")
          or label_replace(up{job=~".*holdfast.*",job!~".*agent.*"} == 0 or holdfast_scrape_up{role!="coordinator"} == 0, "code",
        "HF-METRICS-SILENT", "", "")
        )
      for: 5m
      labels:
        severity: critical
    - alert: HoldfastDiskFailing
      annotations:
        fix: '{{ if eq $labels.code "HF-DISK-FAILING" }}Replace the disk while it
          still works, and keep it connected during the replacement. Check `holdfast
          plan list` first: Holdfast proposes a plan for an OSD''s disk, and for a
          stack''s disk if a large enough disk is free. Otherwise run `holdfast osd
          replace ID DISK` for an OSD, or `holdfast plan grow STACK --step replace:OLD=NEW`
          for a stack.{{ else if eq $labels.code "HF-DISK-GONE" }}Reconnect the disk;
          its RAID arrays then resync it. If the disk is lost, run `holdfast plan
          grow STACK --step replace:OLD=NEW`.{{ else if eq $labels.code "HF-OSD-DISK-DEAD"
          }}If the disk was unplugged, plug it in again. Otherwise install a new disk,
          find it with `holdfast disks list`, and run `holdfast osd prepare NEWDISK
          --yes`. When Ceph has copied the data, run `holdfast osd remove ID --yes`
          for the dead OSD. If an OSD still runs on a deleted file, do not stop it:
          run `holdfast osd restore-file ID`.{{ else if eq $labels.code "HF-ARRAY-MISMATCH"
          }}First find and remove the cause. Then compare your files with a backup,
          and let md write the parity again: `echo repair > /sys/block/mdN/md/sync_action`.{{
          end }}'
        impact: '{{ if eq $labels.code "HF-DISK-FAILING" }}The data on this disk is
          in danger. If there are other copies, the storage stack or cluster keeps
          working, but tolerates fewer additional failures.{{ else if eq $labels.code
          "HF-DISK-GONE" }}If the disk''s arrays can survive the loss, they keep running
          with less protection.{{ else if eq $labels.code "HF-OSD-DISK-DEAD" }}The
          copies on this disk are missing. Ceph can rebuild them only if enough other
          OSDs are available.{{ else if eq $labels.code "HF-ARRAY-MISMATCH" }}All
          data is still readable. If a disk fails, the affected blocks may be rebuilt
          with wrong data. md cannot determine which disk has the wrong data.{{ end
          }}'
        runbook_url: '{{ if eq $labels.code "HF-DISK-FAILING" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/runbooks.md#a-disk-dies{{
          else if eq $labels.code "HF-DISK-GONE" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/runbooks.md#a-disk-dies{{
          else if eq $labels.code "HF-OSD-DISK-DEAD" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/runbooks.md#a-disk-dies{{
          else if eq $labels.code "HF-ARRAY-MISMATCH" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-array-mismatch{{
          end }}'
        summary: '{{ if eq $labels.code "HF-DISK-FAILING" }}A disk reports that it
          is failing (SMART), cannot read some of its data, or was removed from its
          array after errors.{{ else if eq $labels.code "HF-DISK-GONE" }}A disk of
          a storage stack is no longer in this machine.{{ else if eq $labels.code
          "HF-OSD-DISK-DEAD" }}The disk or the file of an OSD is missing, the file
          was replaced while the OSD was running, or the disk cannot be read, has
          shrunk or returns only zeros.{{ else if eq $labels.code "HF-ARRAY-MISMATCH"
          }}The last scrub of an array found parity that does not match the data.{{
          end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-DISK-FAILING|HF-DISK-GONE|HF-OSD-DISK-DEAD|HF-ARRAY-MISMATCH"})
        > 0
      for: 5m
      labels:
        severity: warning
    - alert: HoldfastOSDDown
      annotations:
        fix: '{{ if eq $labels.code "HF-OSD-DOWN" }}The OSD is restarted automatically.
          If it keeps exiting, check the free space on the host''s file system and
          the health of the disk. If the disk is dead, run `holdfast disks list` and
          `holdfast osd prepare NEWDISK --yes`. When Ceph has copied the data, run
          `holdfast osd remove ID --yes` for the dead OSD.{{ else if eq $labels.code
          "HF-MON-DOWN" }}The monitor is restarted automatically. If the monitor keeps
          exiting, its log names the reason.{{ else if eq $labels.code "HF-DAEMON-CRASHLOOP"
          }}Fix the cause that the log names: no disk space, no memory (`dmesg | grep
          -i oom`), a port that is in use, or a wrong option.{{ else if eq $labels.code
          "HF-MACHINE-DOWN" }}Start the machine and run `holdfast up` there, or end
          its maintenance with `holdfast nodes maintenance NAME --end`. If it is lost,
          run `holdfast nodes remove NAME`; if the others have no quorum without it,
          run `holdfast rescue` first. On Kubernetes, the status names the PVCs that
          wait for the node, and the next step.{{ else if eq $labels.code "HF-MACHINE-REFUSED"
          }}If this machine was removed, run `holdfast down --wipe --force` here,
          wipe its disks, and join it again. Reinstall its system first if a thief
          had it.{{ else if eq $labels.code "HF-OSD-DIVERGED" }}To save that data,
          move the disks to a machine that cannot reach the cluster, and run `holdfast
          rescue` there. Otherwise run `holdfast osd remove ID` on its machine, with
          the token that also wipes the disk, and add the disk with `holdfast osd
          prepare`.{{ end }}'
        impact: '{{ if eq $labels.code "HF-OSD-DOWN" }}The copies on this OSD are
          missing, so the data has less redundancy. Writes stop for data that has
          fewer copies left than min_size.{{ else if eq $labels.code "HF-MON-DOWN"
          }}There is no impact yet. If one more monitor fails, the cluster stops.{{
          else if eq $labels.code "HF-DAEMON-CRASHLOOP" }}You cannot rely on this
          daemon. The supervisor waits longer before each restart, up to 30 s.{{ else
          if eq $labels.code "HF-MACHINE-DOWN" }}Its copies of the data are unavailable.
          The other lines of `holdfast status` say whether writes continue.{{ else
          if eq $labels.code "HF-MACHINE-REFUSED" }}This machine cannot take part
          in the cluster. `holdfast rescue` refuses to run here, because it would
          start a second one.{{ else if eq $labels.code "HF-OSD-DIVERGED" }}Its copies
          are missing. What was written in the second cluster is only on such OSDs.
          Starting one would crash the others.{{ end }}'
        runbook_url: '{{ if eq $labels.code "HF-OSD-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/runbooks.md#a-disk-dies{{
          else if eq $labels.code "HF-MON-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-mon-down{{
          else if eq $labels.code "HF-DAEMON-CRASHLOOP" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-daemon-crashloop{{
          else if eq $labels.code "HF-MACHINE-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-machine-down{{
          else if eq $labels.code "HF-MACHINE-REFUSED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-machine-refused{{
          else if eq $labels.code "HF-OSD-DIVERGED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-osd-diverged{{
          end }}'
        summary: '{{ if eq $labels.code "HF-OSD-DOWN" }}At least one OSD is not running,
          or does not respond to the other OSDs.{{ else if eq $labels.code "HF-MON-DOWN"
          }}One monitor is missing. The others still have a majority.{{ else if eq
          $labels.code "HF-DAEMON-CRASHLOOP" }}A daemon has exited three times or
          more within ten minutes.{{ else if eq $labels.code "HF-MACHINE-DOWN" }}A
          machine of the cluster does not respond, or is in maintenance. On Kubernetes,
          a node with PVCs does not respond.{{ else if eq $labels.code "HF-MACHINE-REFUSED"
          }}Another machine responds, but one of the two refuses the other''s certificate
          or key. Usually this machine was removed while it was off, and the cluster''s
          keys were replaced.{{ else if eq $labels.code "HF-OSD-DIVERGED" }}An OSD
          has run in a second copy of the cluster, which formed while `holdfast rescue`
          could not reach its machine, or its history cannot be compared with the
          cluster''s. Holdfast keeps it stopped.{{ end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-OSD-DOWN|HF-MON-DOWN|HF-DAEMON-CRASHLOOP|HF-MACHINE-DOWN|HF-MACHINE-REFUSED|HF-OSD-DIVERGED"})
        > 0
      for: 15m
      labels:
        severity: warning
    - alert: HoldfastNearFull
      annotations:
        fix: '{{ if eq $labels.code "HF-POOL-NEARFULL" }}1. Delete unneeded volumes
          and snapshots: `holdfast volume delete NAME`. 2. Delete files on RBD volumes,
          and return their space: `holdfast volume reclaim NAME`. 3. If that is not
          enough, add a disk: `holdfast osd prepare DISK --yes`. Do this before the
          cluster is full: on a full cluster, even deleting a file blocks.{{ else
          if eq $labels.code "HF-HOST-NEARFULL" }}Free some space on this file system.
          Files that do not belong to the cluster also use this space.{{ end }}'
        impact: '{{ if eq $labels.code "HF-POOL-NEARFULL" }}Writes still work. When
          the OSD has used another 10 % of its size, they stop for all pools.{{ else
          if eq $labels.code "HF-HOST-NEARFULL" }}There is no impact yet. When no
          space is left, the OSDs stop.{{ end }}'
        runbook_url: https://github.com/holdfast-storage/holdfast/blob/main/docs/runbooks.md#the-cluster-is-full
        summary: '{{ if eq $labels.code "HF-POOL-NEARFULL" }}An OSD is more than 85
          % full, or down to 50 % in small clusters. This affects every pool that
          has data on the OSD.{{ else if eq $labels.code "HF-HOST-NEARFULL" }}The
          file system that contains the cluster''s directory has little free space.
          The OSDs'' files and the logs are stored there and keep growing.{{ end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-POOL-NEARFULL|HF-HOST-NEARFULL"})
        > 0
      for: 15m
      labels:
        severity: warning
    - alert: HoldfastVolumeFull
      annotations:
        fix: '{{ if eq $labels.code "HF-VOLUME-FULL" }}Delete files, or run `holdfast
          volume expand NAME SIZE`; on Kubernetes, enlarge the PVC. Then check the
          programs whose writes have failed.{{ else if eq $labels.code "HF-VOLUME-NEARFULL"
          }}Delete files, or run `holdfast volume expand NAME SIZE`. The volume can
          stay mounted. For a Share, enlarge its claim.{{ end }}'
        impact: '{{ if eq $labels.code "HF-VOLUME-FULL" }}Writes to the volume fail
          with "No space left on device" or "Disk quota exceeded". Other volumes are
          not affected.{{ else if eq $labels.code "HF-VOLUME-NEARFULL" }}Programs
          that write to the volume will get errors when it is full. Other volumes
          are not affected.{{ end }}'
        runbook_url: '{{ if eq $labels.code "HF-VOLUME-FULL" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-full{{
          else if eq $labels.code "HF-VOLUME-NEARFULL" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-nearfull{{
          end }}'
        summary: '{{ if eq $labels.code "HF-VOLUME-FULL" }}A volume that is shared,
          or mounted on this machine or in a pod, has no space or no inodes left.{{
          else if eq $labels.code "HF-VOLUME-NEARFULL" }}A volume that is shared,
          or mounted on this machine, has less than a tenth of its space or inodes
          left.{{ end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-VOLUME-FULL|HF-VOLUME-NEARFULL"})
        > 0
      for: 5m
      labels:
        severity: warning
    - alert: HoldfastVolumeEvicted
      annotations:
        fix: Check the files that were changed at that time. Then repeat `holdfast
          volume mount NAME PATH` on that machine. On Kubernetes, the operator restarts
          the pods, and the Events of the PVC have the time.
        impact: Changes that the client made just before it lost contact may be lost.
          Holdfast mounts the volume again once no process uses the old mount.
        runbook_url: https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-evicted
        summary: Ceph has evicted a machine's client of a CephFS volume, usually because
          the machine could not reach the others.
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-VOLUME-EVICTED"})
        > 0
      for: 2m
      labels:
        severity: warning
    - alert: HoldfastRedundancyLow
      annotations:
        fix: '{{ if eq $labels.code "HF-DATA-DEGRADED" }}Ceph copies the data automatically
          when the OSDs are up and have enough space.{{ else if eq $labels.code "HF-ARRAY-DEGRADED"
          }}If the array is resyncing, wait. Otherwise reconnect the disk, or replace
          it: `holdfast plan grow STACK --step replace:OLD=NEW`.{{ else if eq $labels.code
          "HF-COPIES-SHARE-NODE" }}Add or uncordon a node, and the operator moves
          one of these OSDs. To prevent it, give the pools `failureDomain: zone`,
          or the device set a required podAntiAffinity.{{ end }}'
        impact: '{{ if eq $labels.code "HF-DATA-DEGRADED" }}All data can be read and
          written. If an OSD fails now, fewer copies are left.{{ else if eq $labels.code
          "HF-ARRAY-DEGRADED" }}All data is available. The array tolerates fewer disk
          failures; the message shows how many.{{ else if eq $labels.code "HF-COPIES-SHARE-NODE"
          }}If that node fails, this data can be unavailable until the OSDs have moved
          to other nodes with their volumes.{{ end }}'
        runbook_url: '{{ if eq $labels.code "HF-DATA-DEGRADED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-data-degraded{{
          else if eq $labels.code "HF-ARRAY-DEGRADED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/runbooks.md#a-disk-dies{{
          else if eq $labels.code "HF-COPIES-SHARE-NODE" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-copies-share-node{{
          end }}'
        summary: '{{ if eq $labels.code "HF-DATA-DEGRADED" }}Some objects have fewer
          copies than their pool requires, or have copies that still have to move.{{
          else if eq $labels.code "HF-ARRAY-DEGRADED" }}A RAID array is missing a
          disk, or is resyncing a disk that was missing.{{ else if eq $labels.code
          "HF-COPIES-SHARE-NODE" }}Kubernetes runs several portable OSDs on one node,
          and some data has a copy on more than one of them.{{ end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-DATA-DEGRADED|HF-ARRAY-DEGRADED|HF-COPIES-SHARE-NODE",ceph!="OBJECT_MISPLACED"})
        > 0
      for: 1h
      labels:
        severity: warning
    - alert: HoldfastPlanStuck
      annotations:
        fix: '{{ if eq $labels.code "HF-PLAN-STOPPED" }}Fix the cause shown in the
          status message, then run `holdfast plan resume ID`. If the plan can never
          finish, for example because the new disk has died, run `holdfast plan abandon
          ID` and create a new plan.{{ else if eq $labels.code "HF-PLAN-WAITS" }}Start
          any OSDs that are down, or free some space. If an OSD will not return and
          is still marked in, run `ceph osd out ID`. If the plan itself adds capacity
          to a nearly full cluster, let it continue by muting two checks: `ceph health
          mute OSD_NEARFULL 1d --sticky` and `ceph health mute POOL_NEARFULL 1d --sticky`.
          The limit for missing copies is max_degraded_percent in the cluster''s policy.
          If the remaining work cannot be planned, fix the cause that the reason names,
          or run `holdfast plan cancel ID` and `holdfast plan abandon ID`.{{ end }}'
        impact: '{{ if eq $labels.code "HF-PLAN-STOPPED" }}The storage stack or OSD
          is only partly changed, and no other plan can be created for it. Its data
          has the redundancy that the plan lists for the failed step.{{ else if eq
          $labels.code "HF-PLAN-WAITS" }}No further data moves. The plan continues
          automatically when the cause is resolved.{{ end }}'
        runbook_url: https://github.com/holdfast-storage/holdfast/blob/main/docs/runbooks.md#a-plan-is-stuck
        summary: '{{ if eq $labels.code "HF-PLAN-STOPPED" }}An approved plan has stopped
          at a step, because a program failed or the disks are not in the state that
          the step needs.{{ else if eq $labels.code "HF-PLAN-WAITS" }}The coordinators
          have paused a plan. The cluster''s health is HEALTH_ERR or cannot be read,
          an OSD is nearly full, more copies are missing than the policy allows, or
          the cluster has changed and the remaining work cannot be planned.{{ end
          }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-PLAN-STOPPED|HF-PLAN-WAITS"})
        > 0
      for: 15m
      labels:
        severity: warning
    - alert: HoldfastCoordinators
      annotations:
        fix: '{{ if eq $labels.code "HF-COORDINATOR-NO-LEADER" }}Start the coordinators
          that are down, and repair the network between them. If most of them are
          permanently lost, follow docs/guides/coordinators.md.{{ else if eq $labels.code
          "HF-COORDINATOR-DOWN" }}Start the coordinator again. If its machine is lost,
          run `holdfast coordinator remove NAME --yes` and add another coordinator.{{
          else if eq $labels.code "HF-BALANCER-ON" }}Run `ceph balancer off`. If the
          coordinators'' Ceph user lacks permission to do this, add the capability
          (docs/guides/coordinators.md).{{ end }}'
        impact: '{{ if eq $labels.code "HF-COORDINATOR-NO-LEADER" }}No plan can be
          approved, and no further step starts. The data is not affected, and Ceph
          finishes the data movement that is in progress.{{ else if eq $labels.code
          "HF-COORDINATOR-DOWN" }}There is no impact yet. The coordinators lose their
          quorum if one more of three fails, or two more of five.{{ else if eq $labels.code
          "HF-BALANCER-ON" }}The balancer and the coordinators both move placement
          groups, and undo each other''s work. Rebalancing plans stop, because the
          balancer changes the upmaps that they are based on.{{ end }}'
        runbook_url: '{{ if eq $labels.code "HF-COORDINATOR-NO-LEADER" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/runbooks.md#the-quorum-is-lost{{
          else if eq $labels.code "HF-COORDINATOR-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-coordinator-down{{
          else if eq $labels.code "HF-BALANCER-ON" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-balancer-on{{
          end }}'
        summary: '{{ if eq $labels.code "HF-COORDINATOR-NO-LEADER" }}The coordinator
          that reports this problem knows of no leader. Most coordinators are down
          or unreachable, or an election is in progress.{{ else if eq $labels.code
          "HF-COORDINATOR-DOWN" }}One coordinator does not respond. The others still
          have a majority.{{ else if eq $labels.code "HF-BALANCER-ON" }}The Ceph manager''s
          balancer is on, although Holdfast''s coordinators are responsible for balancing
          the data.{{ end }}'
      expr: |-
        max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-COORDINATOR-NO-LEADER|HF-BALANCER-ON"}) > 0
        or label_replace(min by (cluster, instance) (holdfast_scrape_up{role="coordinator"}) == 0, "code", "HF-COORDINATOR-DOWN", "", "")
      for: 10m
      labels:
        severity: warning
    - alert: HoldfastCertificateExpires
      annotations:
        fix: For a coordinator or an agent, run `holdfast coordinator certificate
          DIR --ca ... --role ROLE --name NAME`, where ROLE is coordinator or agent.
          No restart is needed. If the certificate has already expired, you can instead
          start the process with --join and a new token. For the web page or an S3
          gateway, `holdfast status` shows what to do.
        impact: When a coordinator's certificate has expired, no client can connect
          to that coordinator. When an agent's certificate has expired, the agent
          cannot receive work or report its state. Browsers and S3 clients refuse
          an expired certificate.
        runbook_url: https://github.com/holdfast-storage/holdfast/blob/main/docs/runbooks.md#a-certificate-expires
        summary: A certificate expires soon, or its renewal failed. It can belong
          to a coordinator, a node's agent, the web page or an S3 gateway.
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-CERTIFICATE-EXPIRES"})
        > 0
      for: 1h
      labels:
        severity: warning
    - alert: HoldfastKeys
      annotations:
        fix: '{{ if eq $labels.code "HF-KEYS-MISSING" }}Run `holdfast down`, then
          `holdfast rescue --keys FILE --dry-run` with the export from before the
          loss. Without such an export, the data cannot be decrypted: delete the volumes.{{
          else if eq $labels.code "HF-KEYS-EXPOSED" }}If a disk was stolen, sold or
          returned, run `holdfast keys rotate`. If you have wiped or destroyed it,
          or keep it in a safe place, run `holdfast keys rotate --dismiss`. After
          a rescue, check your data and run `holdfast keys clean`.{{ end }}'
        impact: '{{ if eq $labels.code "HF-KEYS-MISSING" }}These volumes cannot be
          mounted. Their data is intact, but a new key export does not contain their
          passphrase: keep the earlier export.{{ else if eq $labels.code "HF-KEYS-EXPOSED"
          }}Anybody who has that disk and reaches the cluster''s network can read,
          change and delete all data.{{ end }}'
        runbook_url: '{{ if eq $labels.code "HF-KEYS-MISSING" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-keys-missing{{
          else if eq $labels.code "HF-KEYS-EXPOSED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-keys-exposed{{
          end }}'
        summary: '{{ if eq $labels.code "HF-KEYS-MISSING" }}The cluster''s keys do
          not open some encrypted volumes or snapshots. They were encrypted before
          a `holdfast rescue` that got no key export or an outdated one, or before
          the passphrase file was lost. On Kubernetes, the keys of open encrypted
          OSDs were lost with the monitors: apply a key export, or replace these OSDs
          before their nodes restart.{{ else if eq $labels.code "HF-KEYS-EXPOSED"
          }}A machine was removed with `holdfast nodes remove`, so its system disk
          may still have the cluster''s keys. As a note, the code means that a rescue
          has left copies of the keys in the data directory.{{ end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-KEYS-MISSING|HF-KEYS-EXPOSED",severity!="info"})
        > 0
      for: 5m
      labels:
        severity: warning
    - alert: HoldfastBackup
      annotations:
        fix: '{{ if eq $labels.code "HF-BACKUP-FAILED" }}Fix the cause in the message.
          The backup is retried automatically; `holdfast backup run NAME` retries
          it now. If the target is full, add space or run `holdfast backup delete`,
          which itself needs a few MiB.{{ else if eq $labels.code "HF-BACKUP-LATE"
          }}Start the machine that has the target, or run `holdfast backup run NAME`.
          If backups take too long, run them less often.{{ else if eq $labels.code
          "HF-BACKUP-TEST-FAILED" }}If the target does not open, connect it; add a
          disk that is often away again with --removable. After damage, check the
          target''s disk. Add a new target and back up to it, and keep the damaged
          one until the new one has passed its test. If the disk is sound, docs/guides/backup-targets.md
          shows how to repair the repository.{{ else if eq $labels.code "HF-BACKUP-EMPTY"
          }}Restore the last backup that has files. If the volume should be empty,
          confirm that with `holdfast backup run NAME`, or on Kubernetes with the
          annotation holdfast.io/backup-now.{{ else if eq $labels.code "HF-SNAPSHOT-FAILED"
          }}Fix the cause in the message. The snapshot is retried automatically.{{
          else if eq $labels.code "HF-BACKUP-COMMANDS-LOST" }}Run `holdfast volume
          protect NAME --before COMMAND --after COMMAND`. If the volume needs no commands,
          pass an empty text for both.{{ end }}'
        impact: '{{ if eq $labels.code "HF-BACKUP-FAILED" }}Earlier backups are unchanged.
          Changes since the last good backup are lost if the cluster is lost.{{ else
          if eq $labels.code "HF-BACKUP-LATE" }}Changes since the last good backup
          are lost if the cluster is lost.{{ else if eq $labels.code "HF-BACKUP-TEST-FAILED"
          }}Some backups on this target may not be restorable. A new backup fails
          if it shares the damaged data. After damage, no backup expires until a test
          has read all data.{{ else if eq $labels.code "HF-BACKUP-EMPTY" }}The volume
          may have been wiped. Its earlier backups do not expire while it is empty.{{
          else if eq $labels.code "HF-SNAPSHOT-FAILED" }}The volume works, but it
          cannot be rolled back to a recent state.{{ else if eq $labels.code "HF-BACKUP-COMMANDS-LOST"
          }}After a restore, the backups lack what the commands prepared, such as
          a database''s dump. Otherwise no backup succeeds.{{ end }}'
        runbook_url: '{{ if eq $labels.code "HF-BACKUP-FAILED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-backup-failed{{
          else if eq $labels.code "HF-BACKUP-LATE" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-backup-late{{
          else if eq $labels.code "HF-BACKUP-TEST-FAILED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-backup-test-failed{{
          else if eq $labels.code "HF-BACKUP-EMPTY" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-backup-empty{{
          else if eq $labels.code "HF-SNAPSHOT-FAILED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-snapshot-failed{{
          else if eq $labels.code "HF-BACKUP-COMMANDS-LOST" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-backup-commands-lost{{
          end }}'
        summary: '{{ if eq $labels.code "HF-BACKUP-FAILED" }}The last backup of a
          volume failed. Common causes are a target that is full, unmounted or unreachable,
          and a wrong password.{{ else if eq $labels.code "HF-BACKUP-LATE" }}A volume''s
          scheduled backup is overdue by half of its period (at least an hour, at
          most a day), or the state of the backups cannot be read. A removable target
          may be away for 14 days.{{ else if eq $labels.code "HF-BACKUP-TEST-FAILED"
          }}A test, a backup, a restore or a listing has found damage on a backup
          target: its files are unreadable, missing or changed. Or it could not open
          the target.{{ else if eq $labels.code "HF-BACKUP-EMPTY" }}A scheduled backup
          found a volume empty that had files before. A raw volume has only zeros.{{
          else if eq $labels.code "HF-SNAPSHOT-FAILED" }}A scheduled snapshot could
          not be created or expired, or is overdue.{{ else if eq $labels.code "HF-BACKUP-COMMANDS-LOST"
          }}A volume''s backups had commands (--before, --after), which only their
          machine stored. The volume was restored since, or that machine was reinstalled,
          rescued or removed.{{ end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-BACKUP-FAILED|HF-BACKUP-LATE|HF-BACKUP-TEST-FAILED|HF-BACKUP-EMPTY|HF-SNAPSHOT-FAILED|HF-BACKUP-COMMANDS-LOST"})
        > 0
      for: 30m
      labels:
        severity: warning
    - alert: HoldfastMirror
      annotations:
        fix: '{{ if eq $labels.code "HF-MIRROR-FAILED" }}Fix the cause in the message.
          The transfer resumes automatically; `holdfast mirror run NAME` resumes it
          now.{{ else if eq $labels.code "HF-MIRROR-LATE" }}Start the machine that
          has the link, or repair the network. If transfers take too long, raise the
          bandwidth limit. If the other cluster is lost, `holdfast mirror promote
          NAME --force` makes the copy usable.{{ else if eq $labels.code "HF-MIRROR-DIVERGED"
          }}In the cluster whose volume was replaced, run `holdfast mirror demote
          NAME`. That volume becomes the copy, and keeps its content in a snapshot.
          To keep it instead, run `holdfast mirror promote NAME --force` there, and
          unmount the other one. On Kubernetes, stop its pods, or keep it with a VolumeRestore
          that has spec.fromMirror.force, and then scale them to zero and back.{{
          else if eq $labels.code "HF-MIRROR-LOCKED" }}Run `holdfast mirror set PEER
          --send-keys` in the other cluster, or `holdfast mirror unlock --all` in
          this one. This cluster''s administrators can then read the volume. On Kubernetes,
          set spec.passphraseSecretName of the MirrorPeer.{{ else if eq $labels.code
          "HF-MIRROR-RELEASED" }}Run `holdfast mirror promote NAME` in the cluster
          that should use the volume. With --no-settings, it discards them.{{ end
          }}'
        impact: '{{ if eq $labels.code "HF-MIRROR-FAILED" }}The newest complete copy
          is unchanged. If the primary''s cluster is lost, the changes since the newest
          complete copy are lost with it.{{ else if eq $labels.code "HF-MIRROR-LATE"
          }}If the primary''s cluster is lost, the changes since the newest complete
          copy are lost with it.{{ else if eq $labels.code "HF-MIRROR-DIVERGED" }}Nothing
          is mirrored, and each cluster lacks the other''s writes. The replaced volume
          is unmounted and unshared, or on Kubernetes fenced, so that its pods get
          errors.{{ else if eq $labels.code "HF-MIRROR-LOCKED" }}If that cluster is
          lost together with its passphrase, the copy is useless.{{ else if eq $labels.code
          "HF-MIRROR-RELEASED" }}Its mounts and its share may be stopped. After a
          promotion, it may also lack its snapshots and backups.{{ end }}'
        runbook_url: '{{ if eq $labels.code "HF-MIRROR-FAILED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-mirror-failed{{
          else if eq $labels.code "HF-MIRROR-LATE" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-mirror-late{{
          else if eq $labels.code "HF-MIRROR-DIVERGED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-mirror-diverged{{
          else if eq $labels.code "HF-MIRROR-LOCKED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-mirror-locked{{
          else if eq $labels.code "HF-MIRROR-RELEASED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-mirror-released{{
          end }}'
        summary: '{{ if eq $labels.code "HF-MIRROR-FAILED" }}The last transfer of
          a mirrored volume failed. Common causes are a link that is down, and the
          receiver''s limit on space.{{ else if eq $labels.code "HF-MIRROR-LATE" }}The
          standby copy of a mirrored volume is overdue by half of its period (at least
          an hour, at most a day), or the state of the mirrors cannot be read.{{ else
          if eq $labels.code "HF-MIRROR-DIVERGED" }}A mirrored volume is a primary
          in both clusters, because its copy was promoted with --force.{{ else if
          eq $labels.code "HF-MIRROR-LOCKED" }}The standby copy of an encrypted volume
          opens only with the passphrase of the other cluster.{{ else if eq $labels.code
          "HF-MIRROR-RELEASED" }}A mirrored volume was released for a promotion at
          its peer, or was promoted here without all of its settings.{{ end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-MIRROR-FAILED|HF-MIRROR-LATE|HF-MIRROR-DIVERGED|HF-MIRROR-LOCKED|HF-MIRROR-RELEASED"})
        > 0
      for: 30m
      labels:
        severity: warning
    - alert: HoldfastCSICaps
      annotations:
        fix: For an external Ceph cluster, run `holdfast client external` again. It
          adds the caps, and keeps the keys. Holdfast's own clusters get the caps
          when all their machines are upgraded.
        impact: CephFS volumes cannot be cloned, restored from snapshots or rolled
          back. All other operations work, but more slowly.
        runbook_url: https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-csi-caps
        summary: The Ceph user of the CSI controller may not read and write CephFS
          volumes.
      expr: max by (cluster, instance) (holdfast_csi_caps_missing) > 0
      for: 5m
      labels:
        severity: warning
    - alert: HoldfastFullSoon
      annotations:
        fix: '1. Delete unneeded volumes and snapshots: `holdfast volume delete NAME`.
          2. Delete files on RBD volumes, and return their space: `holdfast volume
          reclaim NAME`. 3. If that is not enough, add a disk: `holdfast osd prepare
          DISK --yes`. Do this before the cluster is full: on a full cluster, even
          deleting a file blocks.'
        impact: Writes still work. When the OSD has used another 10 % of its size,
          they stop for all pools.
        runbook_url: https://github.com/holdfast-storage/holdfast/blob/main/docs/runbooks.md#the-cluster-is-full
        summary: An OSD is more than 85 % full, or down to 50 % in small clusters.
          This affects every pool that has data on the OSD.
      expr: |-
        min by (cluster, instance, pool) (holdfast_pool_available_bytes / (holdfast_pool_available_bytes + holdfast_pool_stored_bytes)) < 0.3
        and min by (cluster, instance, pool) (predict_linear(holdfast_pool_available_bytes[3d], 14 * 86400)) < 0
      for: 3h
      labels:
        severity: warning
    - alert: HoldfastError
      annotations:
        fix: '{{ if eq $labels.code "HF-ARRAY-PARITY-LOG" }}Replace a missing disk,
          or wait for the resync or scrub. The agent then exchanges the log for a
          bitmap within a minute, while the stack stays in use.{{ else if eq $labels.code
          "HF-BACKUP-LOCAL" }}Add a target on another disk or at another site, and
          run `holdfast volume protect NAME --to TARGET`. On Kubernetes, change spec.repository.
          If the system disk is meant, repeat `holdfast backup target add` with --system-disk.{{
          else if eq $labels.code "HF-BUCKET-DAMAGED" }}Run `holdfast backup restore
          NAME --as NEW`, and point the clients to the new bucket. Copy the objects
          that are newer than the backup by their keys. Ceph cannot delete the damaged
          bucket until it has all shards, which are the objects .dir.ID.0, .dir.ID.1
          and so on in the index pool. Add each missing one with `rados -p default.rgw.buckets.index
          create .dir.ID.N`, and run `holdfast bucket delete NAME` at once, because
          the bucket then looks intact without that shard''s objects. Their space
          is not freed.{{ else if eq $labels.code "HF-CEPH-OTHER" }}Ceph''s documentation
          describes each check on its page "Health checks".{{ else if eq $labels.code
          "HF-CLUSTER-DOWN" }}`holdfast up --data-dir DIR`{{ else if eq $labels.code
          "HF-COPIES-FEW" }}Run `holdfast pool raise --yes`. To keep a pool as it
          is instead, run `ceph osd pool set POOL nosizechange true`. On Kubernetes,
          approve the plan in the pool''s status, or set its `replicated.size`.{{
          else if eq $labels.code "HF-DAEMON-CRASHED" }}Read the crash report. Then
          run `ceph crash archive-all` to clear the warning.{{ else if eq $labels.code
          "HF-DAEMON-DOWN" }}The supervisor restarts a daemon that has exited. Kill
          a hung agent, so that it is restarted too.{{ else if eq $labels.code "HF-DATA-REPAIRED"
          }}Replace the disk if it has other symptoms, or if this happens again.{{
          else if eq $labels.code "HF-DATA-UNKNOWN" }}Start the Ceph manager and the
          OSDs of the affected placement groups.{{ else if eq $labels.code "HF-DISK-WORN"
          }}Keep a spare disk of at least the same size ready. If the number of reallocated
          sectors grows, replace the disk.{{ else if eq $labels.code "HF-KEYS-NOT-EXPORTED"
          }}Run `holdfast keys export FILE`, and store the file on another machine.
          `holdfast rescue --keys FILE` reads it. On Kubernetes, run `kubectl holdfast
          keys export FILE`, which saves the Secrets.{{ else if eq $labels.code "HF-KEYS-OLD"
          }}To renew the keys of the daemons, run `holdfast down` and then `holdfast
          up`. On a machine that has run `holdfast invite` or `holdfast join`, run
          `holdfast upgrade` instead. To renew the key of a user, run `ceph auth rotate
          --key-type aes256k client.NAME`, then `holdfast down` and `holdfast up`,
          and put the new key into the Secrets that contain the old one. Renew the
          key of client.hf-csi-node only when all nodes run Linux 7.0 or newer. On
          Kubernetes, raise spec.security.cephx.daemon.keyGeneration (docs/guides/operator-keys.md).{{
          else if eq $labels.code "HF-KEYS-ROTATING" }}Start all machines, or remove
          those that are lost. If the warning stays, repeat `holdfast keys rotate`.{{
          else if eq $labels.code "HF-KMS-UNREADABLE" }}Correct the file. The CSI
          services read it again at the next request.{{ else if eq $labels.code "HF-MEMORY-LOW"
          }}Add memory, or give Ceph more of it with `holdfast up --memory SIZE`.
          Then run `holdfast down` and `holdfast up` (docs/guides/settings.md).{{
          else if eq $labels.code "HF-MIRROR-MISSING" }}`holdfast volume protect NAME
          --mirror PEER` sends the volume to a second copy, and leaves the old one
          unchanged; delete that at the peer when you no longer need it. `holdfast
          volume protect NAME --mirror none` accepts that it has no mirror. To use
          the old copy instead, delete the restored volume, and run `holdfast mirror
          promote NAME --force` at the peer.{{ else if eq $labels.code "HF-NETWORK-UNENCRYPTED"
          }}Run or repeat `holdfast network encrypt`. A single machine first needs
          `holdfast invite --ttl 1s`.{{ else if eq $labels.code "HF-NO-REDUNDANCY"
          }}If the OSDs are files, move them to disks: `holdfast osd move-to-disks
          DISK...`. Otherwise add a disk, which adds a copy: `holdfast osd prepare
          DISK`. Without more disks, keep a copy of important data elsewhere.{{ else
          if eq $labels.code "HF-NOTIFY-FAILING" }}Repair the mail server or the receiver,
          or correct the target with `holdfast notify add NAME --replace`. On Kubernetes,
          correct spec.notifications of the CephCluster, or the target''s Secret.{{
          else if eq $labels.code "HF-OPS-SLOW" }}If only monitors are named, as can
          happen after a machine has joined, wait a few minutes: with three or more
          monitors on several machines or on Kubernetes, Holdfast restarts them if
          the cluster is otherwise healthy. If the age keeps growing, restart them
          one at a time: delete the pod, or run `holdfast down` and `holdfast up`
          on the machine. For other daemons, reduce the load on the disk or the CPU,
          and the warning clears automatically. If the same OSD is always slow, its
          disk is failing.{{ else if eq $labels.code "HF-OSD-PENDING" }}Add the missing
          volume, node or disk, or lower the device set''s `count`.{{ else if eq $labels.code
          "HF-RESERVE-LOW" }}Run `holdfast ceph -- config-key set holdfast/reserve
          on`. The ratios then follow the cluster''s size. They are lowered within
          two minutes, unless an OSD would then be nearly full.{{ else if eq $labels.code
          "HF-SECRETS-NOT-SAVED" }}Store them elsewhere, for example in a password
          manager, and run `holdfast keys confirm`.{{ else if eq $labels.code "HF-SUPERVISOR-DOWN"
          }}`holdfast up --data-dir DIR` starts a new supervisor. It takes over the
          running daemons and interrupts nothing. `holdfast watchdog` and its systemd
          unit do that automatically.{{ else if eq $labels.code "HF-UP-INCOMPLETE"
          }}Fix the cause shown in the status message. If this does not help, run
          `holdfast down` and then `holdfast up`.{{ else if eq $labels.code "HF-UPGRADE-PENDING"
          }}Install the same version of Ceph on all machines, then run `holdfast upgrade`
          on one of them. Before the first `holdfast invite`, run `holdfast down`
          and `holdfast up` instead.{{ else if eq $labels.code "HF-VERSIONS-MIXED"
          }}Start these members, and upgrade Holdfast on them. Remove a lost machine
          with `holdfast nodes remove NAME`. On Kubernetes, wait for the pods to restart,
          or set a newer `spec.cephVersion.image`.{{ else if eq $labels.code "HF-VOLUME-CACHED"
          }}If your programs share files in this way, unmount the volume. Mount it
          again without --page-cache, or under a kernel that has the module ceph.{{
          else if eq $labels.code "HF-VOLUME-OPEN" }}Run `chmod o-w PATH`, or `chmod
          +t PATH` if other accounts or NFS clients create files there. For the options,
          unmount the volume and mount it again. If it needs setuid programs, repeat
          `holdfast volume mount` with --allow-setuid.{{ else if eq $labels.code "HF-VOLUME-ORPHANS"
          }}`holdfast volume orphans --delete --dry-run` prints the confirmation token
          for deleting the orphans. Holdfast checks each orphan again before it deletes
          the orphan. An orphan that a client has open is not deleted; stop the client
          first.{{ else if eq $labels.code "HF-VOLUME-OUTDATED" }}Stop the programs
          that use the volume, and unmount and mount it. On Kubernetes, drain the
          node, and then delete its pod of the DaemonSet holdfast-csi-attach.{{ else
          if eq $labels.code "HF-VOLUME-WAITS" }}Wait, or bring the other machine
          back.{{ end }}'
        impact: '{{ if eq $labels.code "HF-ARRAY-PARITY-LOG" }}A power cut can lose
          writes that were synced. If the array has grown, the kernel can also crash
          at the next boot.{{ else if eq $labels.code "HF-BACKUP-LOCAL" }}The backups
          help against deleted files, but are lost together with the cluster.{{ else
          if eq $labels.code "HF-BUCKET-DAMAGED" }}The bucket cannot be listed or
          backed up. Its objects may still be readable by their names.{{ else if eq
          $labels.code "HF-CEPH-OTHER" }}See Ceph''s text.{{ else if eq $labels.code
          "HF-CLUSTER-DOWN" }}Volumes cannot be used here. The data stays on disk.
          The cluster''s other machines, if any, may still be working.{{ else if eq
          $labels.code "HF-COPIES-FEW" }}There is no immediate impact. The pools tolerate
          fewer failures than the hardware would allow.{{ else if eq $labels.code
          "HF-DAEMON-CRASHED" }}There is no effect at present.{{ else if eq $labels.code
          "HF-DAEMON-DOWN" }}A daemon that has exited is unavailable for a few seconds.
          While the agent hangs, disks are not monitored.{{ else if eq $labels.code
          "HF-DATA-REPAIRED" }}None once HF-DATA-DAMAGED has cleared. A disk that
          has damaged data often fails soon.{{ else if eq $labels.code "HF-DATA-UNKNOWN"
          }}This is harmless for a few seconds after startup or after a pool was created.
          If it lasts longer, the data of these placement groups is probably unavailable.{{
          else if eq $labels.code "HF-DISK-WORN" }}There is no impact yet. Such disks
          fail more often than others.{{ else if eq $labels.code "HF-KEYS-NOT-EXPORTED"
          }}The keys are in the data directory only. If the system disk dies, this
          data cannot be decrypted, although its disks are intact.{{ else if eq $labels.code
          "HF-KEYS-OLD" }}The data is not affected. A new cluster deliberately has
          one key of the older type, that of client.hf-csi-node, so that nodes with
          older kernels can mount volumes.{{ else if eq $labels.code "HF-KEYS-ROTATING"
          }}The old keys may still work. A machine that has missed the rotation cannot
          use the cluster until it has restarted.{{ else if eq $labels.code "HF-KMS-UNREADABLE"
          }}Encrypted volumes that use it cannot be created or mounted. Mounted volumes
          keep working.{{ else if eq $labels.code "HF-MEMORY-LOW" }}The data is as
          safe as usual, but reads and small writes are slower. On a single machine,
          an OSD that was down also needs longer to recover.{{ else if eq $labels.code
          "HF-MIRROR-MISSING" }}Its standby copy gets no changes.{{ else if eq $labels.code
          "HF-NETWORK-UNENCRYPTED" }}Anybody on the network can read and change the
          traffic of these daemons.{{ else if eq $labels.code "HF-NO-REDUNDANCY" }}If
          the disk with this copy fails, the data is lost.{{ else if eq $labels.code
          "HF-NOTIFY-FAILING" }}The data is not affected, but the recipients are not
          notified of new problems. The newest 40 messages stay queued, and delivery
          is retried at least every 15 minutes. Mail to a permanently refused recipient
          is not retried.{{ else if eq $labels.code "HF-OPS-SLOW" }}If OSDs or metadata
          servers are named, volumes seem to hang.{{ else if eq $labels.code "HF-OSD-PENDING"
          }}The cluster has less capacity than requested. A new pool waits if it would
          have fewer copies without these OSDs.{{ else if eq $labels.code "HF-RESERVE-LOW"
          }}One fast copy can fill an OSD completely. It then aborts, and an OSD on
          a disk may not start again.{{ else if eq $labels.code "HF-SECRETS-NOT-SAVED"
          }}After a fire or a theft, the backups cannot be read without their password.{{
          else if eq $labels.code "HF-SUPERVISOR-DOWN" }}Volumes work. If a daemon
          dies now, nothing restarts it, and `holdfast status` shows old values.{{
          else if eq $labels.code "HF-UP-INCOMPLETE" }}The remaining startup steps
          have not run, so the CSI services may not be running.{{ else if eq $labels.code
          "HF-UPGRADE-PENDING" }}None for now. A reboot would start the new version
          in an order that Ceph may not support.{{ else if eq $labels.code "HF-VERSIONS-MIXED"
          }}None: the upgraded members keep using the old formats. If the message
          calls a member too old, it may drop settings that it does not know.{{ else
          if eq $labels.code "HF-VOLUME-CACHED" }}A program on this machine may read
          old data from an open file that another machine is changing, even under
          a lock. Programs that do not share open files are not affected.{{ else if
          eq $labels.code "HF-VOLUME-OPEN" }}Any local account can delete or replace
          the files in that root. A setuid program or a device file that came from
          an NFS client, a mirror, a backup or an image gives local accounts other
          rights.{{ else if eq $labels.code "HF-VOLUME-ORPHANS" }}Orphans use space.
          If the creation of a claim''s volume is unfinished, the claim stays pending.{{
          else if eq $labels.code "HF-VOLUME-OUTDATED" }}With ceph-fuse, a program
          may read old data. With RBD in user space, an outage of two minutes shuts
          the file system down, and its unsynced writes are lost.{{ else if eq $labels.code
          "HF-VOLUME-WAITS" }}A program that uses such a file or directory waits until
          that machine returns, or until Ceph evicts its client. That takes one to
          five minutes. Other files and RBD volumes are not affected by this.{{ end
          }}'
        runbook_url: '{{ if eq $labels.code "HF-ARRAY-PARITY-LOG" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-array-parity-log{{
          else if eq $labels.code "HF-BACKUP-LOCAL" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-backup-local{{
          else if eq $labels.code "HF-BUCKET-DAMAGED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-bucket-damaged{{
          else if eq $labels.code "HF-CEPH-OTHER" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-ceph-other{{
          else if eq $labels.code "HF-CLUSTER-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-cluster-down{{
          else if eq $labels.code "HF-COPIES-FEW" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-copies-few{{
          else if eq $labels.code "HF-DAEMON-CRASHED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-daemon-crashed{{
          else if eq $labels.code "HF-DAEMON-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-daemon-down{{
          else if eq $labels.code "HF-DATA-REPAIRED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-data-repaired{{
          else if eq $labels.code "HF-DATA-UNKNOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-data-unknown{{
          else if eq $labels.code "HF-DISK-WORN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-disk-worn{{
          else if eq $labels.code "HF-KEYS-NOT-EXPORTED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-keys-not-exported{{
          else if eq $labels.code "HF-KEYS-OLD" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-keys-old{{
          else if eq $labels.code "HF-KEYS-ROTATING" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-keys-rotating{{
          else if eq $labels.code "HF-KMS-UNREADABLE" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-kms-unreadable{{
          else if eq $labels.code "HF-MEMORY-LOW" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-memory-low{{
          else if eq $labels.code "HF-MIRROR-MISSING" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-mirror-missing{{
          else if eq $labels.code "HF-NETWORK-UNENCRYPTED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-network-unencrypted{{
          else if eq $labels.code "HF-NO-REDUNDANCY" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-no-redundancy{{
          else if eq $labels.code "HF-NOTIFY-FAILING" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-notify-failing{{
          else if eq $labels.code "HF-OPS-SLOW" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-ops-slow{{
          else if eq $labels.code "HF-OSD-PENDING" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-osd-pending{{
          else if eq $labels.code "HF-RESERVE-LOW" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-reserve-low{{
          else if eq $labels.code "HF-SECRETS-NOT-SAVED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-secrets-not-saved{{
          else if eq $labels.code "HF-SUPERVISOR-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-supervisor-down{{
          else if eq $labels.code "HF-UP-INCOMPLETE" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-up-incomplete{{
          else if eq $labels.code "HF-UPGRADE-PENDING" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-upgrade-pending{{
          else if eq $labels.code "HF-VERSIONS-MIXED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-versions-mixed{{
          else if eq $labels.code "HF-VOLUME-CACHED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-cached{{
          else if eq $labels.code "HF-VOLUME-OPEN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-open{{
          else if eq $labels.code "HF-VOLUME-ORPHANS" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-orphans{{
          else if eq $labels.code "HF-VOLUME-OUTDATED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-outdated{{
          else if eq $labels.code "HF-VOLUME-WAITS" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-waits{{
          end }}'
        summary: '{{ if eq $labels.code "HF-ARRAY-PARITY-LOG" }}A RAID5 that an earlier
          version created still has a partial parity log (PPL).{{ else if eq $labels.code
          "HF-BACKUP-LOCAL" }}A backup target is stored in this cluster: on one of
          its volumes, or in its own S3 gateway. Or its directory is below /mnt or
          /media, but on the system disk. This is a reminder, not a fault.{{ else
          if eq $labels.code "HF-BUCKET-DAMAGED" }}The index of a bucket cannot be
          read, for example because one of its shards is lost.{{ else if eq $labels.code
          "HF-CEPH-OTHER" }}Ceph reports a health check for which Holdfast has no
          code of its own. The status message contains the name and text of Ceph''s
          check.{{ else if eq $labels.code "HF-CLUSTER-DOWN" }}No daemon of the cluster
          in this directory is running on this machine.{{ else if eq $labels.code
          "HF-COPIES-FEW" }}Disks or hosts were added after the pools'' replica count
          was set. The pools could now keep more copies, or spread them over more
          hosts.{{ else if eq $labels.code "HF-DAEMON-CRASHED" }}A Ceph daemon crashed
          within the last two weeks and left a report.{{ else if eq $labels.code "HF-DAEMON-DOWN"
          }}A daemon has exited and is about to be restarted, or the agent is running
          but does not respond.{{ else if eq $labels.code "HF-DATA-REPAIRED" }}A scrub
          found copies with read or checksum errors on a disk, and Holdfast has started
          to replace them with good copies.{{ else if eq $labels.code "HF-DATA-UNKNOWN"
          }}There is no current report on some placement groups, so Holdfast cannot
          determine whether their data is safe.{{ else if eq $labels.code "HF-DISK-WORN"
          }}A disk works but shows signs of wear: it has reallocated bad sectors,
          is near the end of its rated life, or once had a bad SMART value.{{ else
          if eq $labels.code "HF-KEYS-NOT-EXPORTED" }}The cluster has encrypted volumes,
          encrypted OSDs or backup targets whose keys are not in the last `holdfast
          keys export`. On machines, it is a warning if encrypted data is affected,
          and otherwise a reminder.{{ else if eq $labels.code "HF-KEYS-OLD" }}The
          cluster uses or allows keys of the older type (aes). A client with such
          a key can forge caps (CVE-2025-30156), so Ceph 19.2.6 and 20.2.4 warn of
          these keys. Kernels before Linux 7.0 support no other type.{{ else if eq
          $labels.code "HF-KEYS-ROTATING" }}`holdfast keys rotate` has started and
          has not finished.{{ else if eq $labels.code "HF-KMS-UNREADABLE" }}The configuration
          of the key management service (KMS), `kms.json`, cannot be read.{{ else
          if eq $labels.code "HF-MEMORY-LOW" }}The machine''s memory, or the limit
          of `holdfast up --memory`, does not give each of its OSDs 896 MiB. The OSDs
          therefore start with small fixed caches, so that the machine does not run
          out of memory. They keep them until they restart.{{ else if eq $labels.code
          "HF-MIRROR-MISSING" }}A volume that was mirrored has no mirror, for example
          after it was restored from a backup.{{ else if eq $labels.code "HF-NETWORK-UNENCRYPTED"
          }}The cluster listens on the network without encryption, which is a note.
          As a warning: `holdfast network encrypt` has started, but some daemons have
          not restarted in Ceph''s secure mode yet.{{ else if eq $labels.code "HF-NO-REDUNDANCY"
          }}Some or all data has one copy, or all its copies are on one physical disk.{{
          else if eq $labels.code "HF-NOTIFY-FAILING" }}Messages or heartbeats cannot
          be delivered to a notification target, its mail server refuses a recipient,
          or its settings are unusable.{{ else if eq $labels.code "HF-OPS-SLOW" }}Some
          requests to Ceph''s daemons take longer than 30 s.{{ else if eq $labels.code
          "HF-OSD-PENDING" }}A CephCluster has no OSDs, or its spec requests OSDs
          that have never started.{{ else if eq $labels.code "HF-RESERVE-LOW" }}The
          cluster holds less than 40 GiB, and stops writes only at 95 %. Ceph needs
          some seconds to notice that an OSD is full, and the last 5 % can take less.{{
          else if eq $labels.code "HF-SECRETS-NOT-SAVED" }}You have not confirmed
          that the last key export, or the password of a backup target, is stored
          outside of this building. This is a reminder, not a fault.{{ else if eq
          $labels.code "HF-SUPERVISOR-DOWN" }}Ceph''s daemons are running, but the
          supervisor that restarts them is not.{{ else if eq $labels.code "HF-UP-INCOMPLETE"
          }}The supervisor runs, but one step of starting the cluster fails. The supervisor
          repeats the step every 15 s.{{ else if eq $labels.code "HF-UPGRADE-PENDING"
          }}The machines have different versions of Ceph installed, or some daemons
          still run an earlier version.{{ else if eq $labels.code "HF-VERSIONS-MIXED"
          }}Some machines, coordinators or agents run an older Holdfast, or have not
          reported their version. The cluster version rises when all have the new
          one.{{ else if eq $labels.code "HF-VOLUME-CACHED" }}This machine has mounted
          a CephFS volume with ceph-fuse and --page-cache, and another machine has
          mounted it too, or Holdfast could not check that.{{ else if eq $labels.code
          "HF-VOLUME-OPEN" }}A mounted volume has an unsafe default of an older version:
          every account can write to its root, or it is mounted without nosuid and
          nodev.{{ else if eq $labels.code "HF-VOLUME-ORPHANS" }}The last search for
          orphans found images, subvolumes, snapshots or volume records that no volume
          needs, or whose creation or deletion was never finished.{{ else if eq $labels.code
          "HF-VOLUME-OUTDATED" }}A volume was mounted by an earlier version. The process
          that serves the mount still has that version''s unsafe settings.{{ else
          if eq $labels.code "HF-VOLUME-WAITS" }}This machine has mounted a CephFS
          volume, and another machine does not respond, or the metadata server reports
          waiting requests. CephFS lets a machine cache the files that it uses, and
          others must wait until it gives them back.{{ end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-ARRAY-PARITY-LOG|HF-BACKUP-LOCAL|HF-BUCKET-DAMAGED|HF-CEPH-OTHER|HF-CLUSTER-DOWN|HF-COPIES-FEW|HF-DAEMON-CRASHED|HF-DAEMON-DOWN|HF-DATA-REPAIRED|HF-DATA-UNKNOWN|HF-DISK-WORN|HF-KEYS-NOT-EXPORTED|HF-KEYS-OLD|HF-KEYS-ROTATING|HF-KMS-UNREADABLE|HF-MEMORY-LOW|HF-MIRROR-MISSING|HF-NETWORK-UNENCRYPTED|HF-NO-REDUNDANCY|HF-NOTIFY-FAILING|HF-OPS-SLOW|HF-OSD-PENDING|HF-RESERVE-LOW|HF-SECRETS-NOT-SAVED|HF-SUPERVISOR-DOWN|HF-UP-INCOMPLETE|HF-UPGRADE-PENDING|HF-VERSIONS-MIXED|HF-VOLUME-CACHED|HF-VOLUME-OPEN|HF-VOLUME-ORPHANS|HF-VOLUME-OUTDATED|HF-VOLUME-WAITS",severity="HEALTH_ERR"})
        > 0
      for: 5m
      labels:
        severity: critical
    - alert: HoldfastWarning
      annotations:
        fix: '{{ if eq $labels.code "HF-ARRAY-PARITY-LOG" }}Replace a missing disk,
          or wait for the resync or scrub. The agent then exchanges the log for a
          bitmap within a minute, while the stack stays in use.{{ else if eq $labels.code
          "HF-BACKUP-LOCAL" }}Add a target on another disk or at another site, and
          run `holdfast volume protect NAME --to TARGET`. On Kubernetes, change spec.repository.
          If the system disk is meant, repeat `holdfast backup target add` with --system-disk.{{
          else if eq $labels.code "HF-BUCKET-DAMAGED" }}Run `holdfast backup restore
          NAME --as NEW`, and point the clients to the new bucket. Copy the objects
          that are newer than the backup by their keys. Ceph cannot delete the damaged
          bucket until it has all shards, which are the objects .dir.ID.0, .dir.ID.1
          and so on in the index pool. Add each missing one with `rados -p default.rgw.buckets.index
          create .dir.ID.N`, and run `holdfast bucket delete NAME` at once, because
          the bucket then looks intact without that shard''s objects. Their space
          is not freed.{{ else if eq $labels.code "HF-CEPH-OTHER" }}Ceph''s documentation
          describes each check on its page "Health checks".{{ else if eq $labels.code
          "HF-CLUSTER-DOWN" }}`holdfast up --data-dir DIR`{{ else if eq $labels.code
          "HF-COPIES-FEW" }}Run `holdfast pool raise --yes`. To keep a pool as it
          is instead, run `ceph osd pool set POOL nosizechange true`. On Kubernetes,
          approve the plan in the pool''s status, or set its `replicated.size`.{{
          else if eq $labels.code "HF-DAEMON-CRASHED" }}Read the crash report. Then
          run `ceph crash archive-all` to clear the warning.{{ else if eq $labels.code
          "HF-DAEMON-DOWN" }}The supervisor restarts a daemon that has exited. Kill
          a hung agent, so that it is restarted too.{{ else if eq $labels.code "HF-DATA-REPAIRED"
          }}Replace the disk if it has other symptoms, or if this happens again.{{
          else if eq $labels.code "HF-DATA-UNKNOWN" }}Start the Ceph manager and the
          OSDs of the affected placement groups.{{ else if eq $labels.code "HF-DISK-WORN"
          }}Keep a spare disk of at least the same size ready. If the number of reallocated
          sectors grows, replace the disk.{{ else if eq $labels.code "HF-KEYS-NOT-EXPORTED"
          }}Run `holdfast keys export FILE`, and store the file on another machine.
          `holdfast rescue --keys FILE` reads it. On Kubernetes, run `kubectl holdfast
          keys export FILE`, which saves the Secrets.{{ else if eq $labels.code "HF-KEYS-OLD"
          }}To renew the keys of the daemons, run `holdfast down` and then `holdfast
          up`. On a machine that has run `holdfast invite` or `holdfast join`, run
          `holdfast upgrade` instead. To renew the key of a user, run `ceph auth rotate
          --key-type aes256k client.NAME`, then `holdfast down` and `holdfast up`,
          and put the new key into the Secrets that contain the old one. Renew the
          key of client.hf-csi-node only when all nodes run Linux 7.0 or newer. On
          Kubernetes, raise spec.security.cephx.daemon.keyGeneration (docs/guides/operator-keys.md).{{
          else if eq $labels.code "HF-KEYS-ROTATING" }}Start all machines, or remove
          those that are lost. If the warning stays, repeat `holdfast keys rotate`.{{
          else if eq $labels.code "HF-KMS-UNREADABLE" }}Correct the file. The CSI
          services read it again at the next request.{{ else if eq $labels.code "HF-MEMORY-LOW"
          }}Add memory, or give Ceph more of it with `holdfast up --memory SIZE`.
          Then run `holdfast down` and `holdfast up` (docs/guides/settings.md).{{
          else if eq $labels.code "HF-MIRROR-MISSING" }}`holdfast volume protect NAME
          --mirror PEER` sends the volume to a second copy, and leaves the old one
          unchanged; delete that at the peer when you no longer need it. `holdfast
          volume protect NAME --mirror none` accepts that it has no mirror. To use
          the old copy instead, delete the restored volume, and run `holdfast mirror
          promote NAME --force` at the peer.{{ else if eq $labels.code "HF-NETWORK-UNENCRYPTED"
          }}Run or repeat `holdfast network encrypt`. A single machine first needs
          `holdfast invite --ttl 1s`.{{ else if eq $labels.code "HF-NO-REDUNDANCY"
          }}If the OSDs are files, move them to disks: `holdfast osd move-to-disks
          DISK...`. Otherwise add a disk, which adds a copy: `holdfast osd prepare
          DISK`. Without more disks, keep a copy of important data elsewhere.{{ else
          if eq $labels.code "HF-NOTIFY-FAILING" }}Repair the mail server or the receiver,
          or correct the target with `holdfast notify add NAME --replace`. On Kubernetes,
          correct spec.notifications of the CephCluster, or the target''s Secret.{{
          else if eq $labels.code "HF-OPS-SLOW" }}If only monitors are named, as can
          happen after a machine has joined, wait a few minutes: with three or more
          monitors on several machines or on Kubernetes, Holdfast restarts them if
          the cluster is otherwise healthy. If the age keeps growing, restart them
          one at a time: delete the pod, or run `holdfast down` and `holdfast up`
          on the machine. For other daemons, reduce the load on the disk or the CPU,
          and the warning clears automatically. If the same OSD is always slow, its
          disk is failing.{{ else if eq $labels.code "HF-OSD-PENDING" }}Add the missing
          volume, node or disk, or lower the device set''s `count`.{{ else if eq $labels.code
          "HF-RESERVE-LOW" }}Run `holdfast ceph -- config-key set holdfast/reserve
          on`. The ratios then follow the cluster''s size. They are lowered within
          two minutes, unless an OSD would then be nearly full.{{ else if eq $labels.code
          "HF-SECRETS-NOT-SAVED" }}Store them elsewhere, for example in a password
          manager, and run `holdfast keys confirm`.{{ else if eq $labels.code "HF-SUPERVISOR-DOWN"
          }}`holdfast up --data-dir DIR` starts a new supervisor. It takes over the
          running daemons and interrupts nothing. `holdfast watchdog` and its systemd
          unit do that automatically.{{ else if eq $labels.code "HF-UP-INCOMPLETE"
          }}Fix the cause shown in the status message. If this does not help, run
          `holdfast down` and then `holdfast up`.{{ else if eq $labels.code "HF-UPGRADE-PENDING"
          }}Install the same version of Ceph on all machines, then run `holdfast upgrade`
          on one of them. Before the first `holdfast invite`, run `holdfast down`
          and `holdfast up` instead.{{ else if eq $labels.code "HF-VERSIONS-MIXED"
          }}Start these members, and upgrade Holdfast on them. Remove a lost machine
          with `holdfast nodes remove NAME`. On Kubernetes, wait for the pods to restart,
          or set a newer `spec.cephVersion.image`.{{ else if eq $labels.code "HF-VOLUME-CACHED"
          }}If your programs share files in this way, unmount the volume. Mount it
          again without --page-cache, or under a kernel that has the module ceph.{{
          else if eq $labels.code "HF-VOLUME-OPEN" }}Run `chmod o-w PATH`, or `chmod
          +t PATH` if other accounts or NFS clients create files there. For the options,
          unmount the volume and mount it again. If it needs setuid programs, repeat
          `holdfast volume mount` with --allow-setuid.{{ else if eq $labels.code "HF-VOLUME-ORPHANS"
          }}`holdfast volume orphans --delete --dry-run` prints the confirmation token
          for deleting the orphans. Holdfast checks each orphan again before it deletes
          the orphan. An orphan that a client has open is not deleted; stop the client
          first.{{ else if eq $labels.code "HF-VOLUME-OUTDATED" }}Stop the programs
          that use the volume, and unmount and mount it. On Kubernetes, drain the
          node, and then delete its pod of the DaemonSet holdfast-csi-attach.{{ else
          if eq $labels.code "HF-VOLUME-WAITS" }}Wait, or bring the other machine
          back.{{ end }}'
        impact: '{{ if eq $labels.code "HF-ARRAY-PARITY-LOG" }}A power cut can lose
          writes that were synced. If the array has grown, the kernel can also crash
          at the next boot.{{ else if eq $labels.code "HF-BACKUP-LOCAL" }}The backups
          help against deleted files, but are lost together with the cluster.{{ else
          if eq $labels.code "HF-BUCKET-DAMAGED" }}The bucket cannot be listed or
          backed up. Its objects may still be readable by their names.{{ else if eq
          $labels.code "HF-CEPH-OTHER" }}See Ceph''s text.{{ else if eq $labels.code
          "HF-CLUSTER-DOWN" }}Volumes cannot be used here. The data stays on disk.
          The cluster''s other machines, if any, may still be working.{{ else if eq
          $labels.code "HF-COPIES-FEW" }}There is no immediate impact. The pools tolerate
          fewer failures than the hardware would allow.{{ else if eq $labels.code
          "HF-DAEMON-CRASHED" }}There is no effect at present.{{ else if eq $labels.code
          "HF-DAEMON-DOWN" }}A daemon that has exited is unavailable for a few seconds.
          While the agent hangs, disks are not monitored.{{ else if eq $labels.code
          "HF-DATA-REPAIRED" }}None once HF-DATA-DAMAGED has cleared. A disk that
          has damaged data often fails soon.{{ else if eq $labels.code "HF-DATA-UNKNOWN"
          }}This is harmless for a few seconds after startup or after a pool was created.
          If it lasts longer, the data of these placement groups is probably unavailable.{{
          else if eq $labels.code "HF-DISK-WORN" }}There is no impact yet. Such disks
          fail more often than others.{{ else if eq $labels.code "HF-KEYS-NOT-EXPORTED"
          }}The keys are in the data directory only. If the system disk dies, this
          data cannot be decrypted, although its disks are intact.{{ else if eq $labels.code
          "HF-KEYS-OLD" }}The data is not affected. A new cluster deliberately has
          one key of the older type, that of client.hf-csi-node, so that nodes with
          older kernels can mount volumes.{{ else if eq $labels.code "HF-KEYS-ROTATING"
          }}The old keys may still work. A machine that has missed the rotation cannot
          use the cluster until it has restarted.{{ else if eq $labels.code "HF-KMS-UNREADABLE"
          }}Encrypted volumes that use it cannot be created or mounted. Mounted volumes
          keep working.{{ else if eq $labels.code "HF-MEMORY-LOW" }}The data is as
          safe as usual, but reads and small writes are slower. On a single machine,
          an OSD that was down also needs longer to recover.{{ else if eq $labels.code
          "HF-MIRROR-MISSING" }}Its standby copy gets no changes.{{ else if eq $labels.code
          "HF-NETWORK-UNENCRYPTED" }}Anybody on the network can read and change the
          traffic of these daemons.{{ else if eq $labels.code "HF-NO-REDUNDANCY" }}If
          the disk with this copy fails, the data is lost.{{ else if eq $labels.code
          "HF-NOTIFY-FAILING" }}The data is not affected, but the recipients are not
          notified of new problems. The newest 40 messages stay queued, and delivery
          is retried at least every 15 minutes. Mail to a permanently refused recipient
          is not retried.{{ else if eq $labels.code "HF-OPS-SLOW" }}If OSDs or metadata
          servers are named, volumes seem to hang.{{ else if eq $labels.code "HF-OSD-PENDING"
          }}The cluster has less capacity than requested. A new pool waits if it would
          have fewer copies without these OSDs.{{ else if eq $labels.code "HF-RESERVE-LOW"
          }}One fast copy can fill an OSD completely. It then aborts, and an OSD on
          a disk may not start again.{{ else if eq $labels.code "HF-SECRETS-NOT-SAVED"
          }}After a fire or a theft, the backups cannot be read without their password.{{
          else if eq $labels.code "HF-SUPERVISOR-DOWN" }}Volumes work. If a daemon
          dies now, nothing restarts it, and `holdfast status` shows old values.{{
          else if eq $labels.code "HF-UP-INCOMPLETE" }}The remaining startup steps
          have not run, so the CSI services may not be running.{{ else if eq $labels.code
          "HF-UPGRADE-PENDING" }}None for now. A reboot would start the new version
          in an order that Ceph may not support.{{ else if eq $labels.code "HF-VERSIONS-MIXED"
          }}None: the upgraded members keep using the old formats. If the message
          calls a member too old, it may drop settings that it does not know.{{ else
          if eq $labels.code "HF-VOLUME-CACHED" }}A program on this machine may read
          old data from an open file that another machine is changing, even under
          a lock. Programs that do not share open files are not affected.{{ else if
          eq $labels.code "HF-VOLUME-OPEN" }}Any local account can delete or replace
          the files in that root. A setuid program or a device file that came from
          an NFS client, a mirror, a backup or an image gives local accounts other
          rights.{{ else if eq $labels.code "HF-VOLUME-ORPHANS" }}Orphans use space.
          If the creation of a claim''s volume is unfinished, the claim stays pending.{{
          else if eq $labels.code "HF-VOLUME-OUTDATED" }}With ceph-fuse, a program
          may read old data. With RBD in user space, an outage of two minutes shuts
          the file system down, and its unsynced writes are lost.{{ else if eq $labels.code
          "HF-VOLUME-WAITS" }}A program that uses such a file or directory waits until
          that machine returns, or until Ceph evicts its client. That takes one to
          five minutes. Other files and RBD volumes are not affected by this.{{ end
          }}'
        runbook_url: '{{ if eq $labels.code "HF-ARRAY-PARITY-LOG" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-array-parity-log{{
          else if eq $labels.code "HF-BACKUP-LOCAL" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-backup-local{{
          else if eq $labels.code "HF-BUCKET-DAMAGED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-bucket-damaged{{
          else if eq $labels.code "HF-CEPH-OTHER" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-ceph-other{{
          else if eq $labels.code "HF-CLUSTER-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-cluster-down{{
          else if eq $labels.code "HF-COPIES-FEW" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-copies-few{{
          else if eq $labels.code "HF-DAEMON-CRASHED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-daemon-crashed{{
          else if eq $labels.code "HF-DAEMON-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-daemon-down{{
          else if eq $labels.code "HF-DATA-REPAIRED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-data-repaired{{
          else if eq $labels.code "HF-DATA-UNKNOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-data-unknown{{
          else if eq $labels.code "HF-DISK-WORN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-disk-worn{{
          else if eq $labels.code "HF-KEYS-NOT-EXPORTED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-keys-not-exported{{
          else if eq $labels.code "HF-KEYS-OLD" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-keys-old{{
          else if eq $labels.code "HF-KEYS-ROTATING" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-keys-rotating{{
          else if eq $labels.code "HF-KMS-UNREADABLE" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-kms-unreadable{{
          else if eq $labels.code "HF-MEMORY-LOW" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-memory-low{{
          else if eq $labels.code "HF-MIRROR-MISSING" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-mirror-missing{{
          else if eq $labels.code "HF-NETWORK-UNENCRYPTED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-network-unencrypted{{
          else if eq $labels.code "HF-NO-REDUNDANCY" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-no-redundancy{{
          else if eq $labels.code "HF-NOTIFY-FAILING" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-notify-failing{{
          else if eq $labels.code "HF-OPS-SLOW" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-ops-slow{{
          else if eq $labels.code "HF-OSD-PENDING" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-osd-pending{{
          else if eq $labels.code "HF-RESERVE-LOW" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-reserve-low{{
          else if eq $labels.code "HF-SECRETS-NOT-SAVED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-secrets-not-saved{{
          else if eq $labels.code "HF-SUPERVISOR-DOWN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-supervisor-down{{
          else if eq $labels.code "HF-UP-INCOMPLETE" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-up-incomplete{{
          else if eq $labels.code "HF-UPGRADE-PENDING" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-upgrade-pending{{
          else if eq $labels.code "HF-VERSIONS-MIXED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-versions-mixed{{
          else if eq $labels.code "HF-VOLUME-CACHED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-cached{{
          else if eq $labels.code "HF-VOLUME-OPEN" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-open{{
          else if eq $labels.code "HF-VOLUME-ORPHANS" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-orphans{{
          else if eq $labels.code "HF-VOLUME-OUTDATED" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-outdated{{
          else if eq $labels.code "HF-VOLUME-WAITS" }}https://github.com/holdfast-storage/holdfast/blob/main/docs/health-codes.md#hf-volume-waits{{
          end }}'
        summary: '{{ if eq $labels.code "HF-ARRAY-PARITY-LOG" }}A RAID5 that an earlier
          version created still has a partial parity log (PPL).{{ else if eq $labels.code
          "HF-BACKUP-LOCAL" }}A backup target is stored in this cluster: on one of
          its volumes, or in its own S3 gateway. Or its directory is below /mnt or
          /media, but on the system disk. This is a reminder, not a fault.{{ else
          if eq $labels.code "HF-BUCKET-DAMAGED" }}The index of a bucket cannot be
          read, for example because one of its shards is lost.{{ else if eq $labels.code
          "HF-CEPH-OTHER" }}Ceph reports a health check for which Holdfast has no
          code of its own. The status message contains the name and text of Ceph''s
          check.{{ else if eq $labels.code "HF-CLUSTER-DOWN" }}No daemon of the cluster
          in this directory is running on this machine.{{ else if eq $labels.code
          "HF-COPIES-FEW" }}Disks or hosts were added after the pools'' replica count
          was set. The pools could now keep more copies, or spread them over more
          hosts.{{ else if eq $labels.code "HF-DAEMON-CRASHED" }}A Ceph daemon crashed
          within the last two weeks and left a report.{{ else if eq $labels.code "HF-DAEMON-DOWN"
          }}A daemon has exited and is about to be restarted, or the agent is running
          but does not respond.{{ else if eq $labels.code "HF-DATA-REPAIRED" }}A scrub
          found copies with read or checksum errors on a disk, and Holdfast has started
          to replace them with good copies.{{ else if eq $labels.code "HF-DATA-UNKNOWN"
          }}There is no current report on some placement groups, so Holdfast cannot
          determine whether their data is safe.{{ else if eq $labels.code "HF-DISK-WORN"
          }}A disk works but shows signs of wear: it has reallocated bad sectors,
          is near the end of its rated life, or once had a bad SMART value.{{ else
          if eq $labels.code "HF-KEYS-NOT-EXPORTED" }}The cluster has encrypted volumes,
          encrypted OSDs or backup targets whose keys are not in the last `holdfast
          keys export`. On machines, it is a warning if encrypted data is affected,
          and otherwise a reminder.{{ else if eq $labels.code "HF-KEYS-OLD" }}The
          cluster uses or allows keys of the older type (aes). A client with such
          a key can forge caps (CVE-2025-30156), so Ceph 19.2.6 and 20.2.4 warn of
          these keys. Kernels before Linux 7.0 support no other type.{{ else if eq
          $labels.code "HF-KEYS-ROTATING" }}`holdfast keys rotate` has started and
          has not finished.{{ else if eq $labels.code "HF-KMS-UNREADABLE" }}The configuration
          of the key management service (KMS), `kms.json`, cannot be read.{{ else
          if eq $labels.code "HF-MEMORY-LOW" }}The machine''s memory, or the limit
          of `holdfast up --memory`, does not give each of its OSDs 896 MiB. The OSDs
          therefore start with small fixed caches, so that the machine does not run
          out of memory. They keep them until they restart.{{ else if eq $labels.code
          "HF-MIRROR-MISSING" }}A volume that was mirrored has no mirror, for example
          after it was restored from a backup.{{ else if eq $labels.code "HF-NETWORK-UNENCRYPTED"
          }}The cluster listens on the network without encryption, which is a note.
          As a warning: `holdfast network encrypt` has started, but some daemons have
          not restarted in Ceph''s secure mode yet.{{ else if eq $labels.code "HF-NO-REDUNDANCY"
          }}Some or all data has one copy, or all its copies are on one physical disk.{{
          else if eq $labels.code "HF-NOTIFY-FAILING" }}Messages or heartbeats cannot
          be delivered to a notification target, its mail server refuses a recipient,
          or its settings are unusable.{{ else if eq $labels.code "HF-OPS-SLOW" }}Some
          requests to Ceph''s daemons take longer than 30 s.{{ else if eq $labels.code
          "HF-OSD-PENDING" }}A CephCluster has no OSDs, or its spec requests OSDs
          that have never started.{{ else if eq $labels.code "HF-RESERVE-LOW" }}The
          cluster holds less than 40 GiB, and stops writes only at 95 %. Ceph needs
          some seconds to notice that an OSD is full, and the last 5 % can take less.{{
          else if eq $labels.code "HF-SECRETS-NOT-SAVED" }}You have not confirmed
          that the last key export, or the password of a backup target, is stored
          outside of this building. This is a reminder, not a fault.{{ else if eq
          $labels.code "HF-SUPERVISOR-DOWN" }}Ceph''s daemons are running, but the
          supervisor that restarts them is not.{{ else if eq $labels.code "HF-UP-INCOMPLETE"
          }}The supervisor runs, but one step of starting the cluster fails. The supervisor
          repeats the step every 15 s.{{ else if eq $labels.code "HF-UPGRADE-PENDING"
          }}The machines have different versions of Ceph installed, or some daemons
          still run an earlier version.{{ else if eq $labels.code "HF-VERSIONS-MIXED"
          }}Some machines, coordinators or agents run an older Holdfast, or have not
          reported their version. The cluster version rises when all have the new
          one.{{ else if eq $labels.code "HF-VOLUME-CACHED" }}This machine has mounted
          a CephFS volume with ceph-fuse and --page-cache, and another machine has
          mounted it too, or Holdfast could not check that.{{ else if eq $labels.code
          "HF-VOLUME-OPEN" }}A mounted volume has an unsafe default of an older version:
          every account can write to its root, or it is mounted without nosuid and
          nodev.{{ else if eq $labels.code "HF-VOLUME-ORPHANS" }}The last search for
          orphans found images, subvolumes, snapshots or volume records that no volume
          needs, or whose creation or deletion was never finished.{{ else if eq $labels.code
          "HF-VOLUME-OUTDATED" }}A volume was mounted by an earlier version. The process
          that serves the mount still has that version''s unsafe settings.{{ else
          if eq $labels.code "HF-VOLUME-WAITS" }}This machine has mounted a CephFS
          volume, and another machine does not respond, or the metadata server reports
          waiting requests. CephFS lets a machine cache the files that it uses, and
          others must wait until it gives them back.{{ end }}'
      expr: max by (cluster, instance, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"HF-ARRAY-PARITY-LOG|HF-BACKUP-LOCAL|HF-BUCKET-DAMAGED|HF-CEPH-OTHER|HF-CLUSTER-DOWN|HF-COPIES-FEW|HF-DAEMON-CRASHED|HF-DAEMON-DOWN|HF-DATA-REPAIRED|HF-DATA-UNKNOWN|HF-DISK-WORN|HF-KEYS-NOT-EXPORTED|HF-KEYS-OLD|HF-KEYS-ROTATING|HF-KMS-UNREADABLE|HF-MEMORY-LOW|HF-MIRROR-MISSING|HF-NETWORK-UNENCRYPTED|HF-NO-REDUNDANCY|HF-NOTIFY-FAILING|HF-OPS-SLOW|HF-OSD-PENDING|HF-RESERVE-LOW|HF-SECRETS-NOT-SAVED|HF-SUPERVISOR-DOWN|HF-UP-INCOMPLETE|HF-UPGRADE-PENDING|HF-VERSIONS-MIXED|HF-VOLUME-CACHED|HF-VOLUME-OPEN|HF-VOLUME-ORPHANS|HF-VOLUME-OUTDATED|HF-VOLUME-WAITS",severity!~"info|HEALTH_ERR"})
        > 0
      for: 15m
      labels:
        severity: warning
