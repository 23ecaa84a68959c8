---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and so the schedules of snapshots
      and backups
  name: volumeprotections.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: VolumeProtection
    listKind: VolumeProtectionList
    plural: volumeprotections
    singular: volumeprotection
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: State
      type: string
    - jsonPath: .status.run.action
      name: Running
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Waits for
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          VolumeProtection takes snapshots and backups of the claims in its namespace on a schedule. Deleting it deletes neither the snapshots nor
          the backups.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: VolumeProtectionSpec selects claims, and specifies their
              snapshots and backups.
            properties:
              backupOptions:
                description: BackupOptions are the settings of the backups in addition
                  to their rule.
                properties:
                  at:
                    description: At is the time of day at which scheduled backups
                      start, in UTC, such as "02:30". The default is midnight.
                    pattern: ^([01]?[0-9]|2[0-3]):[0-5][0-9]$
                    type: string
                  bandwidthLimit:
                    anyOf:
                    - type: integer
                    - type: string
                    description: BandwidthLimit is the most bytes that a backup sends
                      to the repository in a second, such as 5Mi.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                  exclude:
                    description: |-
                      Exclude lists the paths that are left out. One that starts with a slash starts at the volume's root, and the others match at any
                      depth. *, ? and [] match within a name. Block volumes are backed up whole.
                    items:
                      maxLength: 255
                      minLength: 1
                      type: string
                    maxItems: 100
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              backups:
                description: Backups is the rule for backups. Without it, backups
                  run only on request.
                properties:
                  daily:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  hourly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  monthly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  weekly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  yearly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: 'want the number to keep for at least one period, as in
                    {daily: 7}'
                  rule: self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0)
                    + self.?monthly.orValue(0) + self.?yearly.orValue(0) > 0
              bucketSelector:
                description: BucketSelector selects ObjectBucketClaims in the same
                  way. They get backups, but neither snapshots nor a mirror.
                properties:
                  matchExpressions:
                    description: matchExpressions is a list of label selector requirements.
                      The requirements are ANDed.
                    items:
                      description: |-
                        A label selector requirement is a selector that contains values, a key, and an operator that
                        relates the key and values.
                      properties:
                        key:
                          description: key is the label key that the selector applies
                            to.
                          type: string
                        operator:
                          description: |-
                            operator represents a key's relationship to a set of values.
                            Valid operators are In, NotIn, Exists and DoesNotExist.
                          type: string
                        values:
                          description: |-
                            values is an array of string values. If the operator is In or NotIn,
                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                            the values array must be empty. This array is replaced during a strategic
                            merge patch.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - key
                      - operator
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  matchLabels:
                    additionalProperties:
                      type: string
                    description: |-
                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                    type: object
                type: object
                x-kubernetes-map-type: atomic
              job:
                description: BackupJobSpec configures the Jobs that back up, test
                  and restore.
                properties:
                  nodeSelector:
                    additionalProperties:
                      type: string
                    type: object
                  resources:
                    description: ResourceRequirements describes the compute resource
                      requirements.
                    properties:
                      claims:
                        description: |-
                          Claims lists the names of resources, defined in spec.resourceClaims,
                          that are used by this container.

                          This field depends on the
                          DynamicResourceAllocation feature gate.

                          This field is immutable. It can only be set for containers.
                        items:
                          description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                          properties:
                            name:
                              description: |-
                                Name must match the name of one entry in pod.spec.resourceClaims of
                                the Pod where this field is used. It makes that resource available
                                inside a container.
                              type: string
                            request:
                              description: |-
                                Request is the name chosen for a request in the referenced claim.
                                If empty, everything from the claim is made available, otherwise
                                only the result of this request.
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: |-
                          Limits describes the maximum amount of compute resources allowed.
                          More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: |-
                          Requests describes the minimum amount of compute resources required.
                          If Requests is omitted for a container, it defaults to Limits if that is explicitly specified,
                          otherwise to an implementation-defined value. Requests cannot exceed Limits.
                          More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                        type: object
                    type: object
                  runAs:
                    description: |-
                      RunAs is the user of the Jobs, for a namespace that enforces the Pod Security level restricted. By default they run as root, within
                      the level baseline.
                    properties:
                      group:
                        format: int64
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                      supplementalGroups:
                        items:
                          format: int64
                          type: integer
                        type: array
                        x-kubernetes-list-type: atomic
                      user:
                        format: int64
                        maximum: 2147483647
                        minimum: 1
                        type: integer
                    required:
                    - group
                    - user
                    type: object
                  timeoutHours:
                    description: TimeoutHours limits the duration of a run. The default
                      is 24.
                    maximum: 1000
                    minimum: 1
                    type: integer
                  tolerations:
                    items:
                      description: |-
                        The pod this Toleration is attached to tolerates any taint that matches
                        the triple <key,value,effect> using the matching operator <operator>.
                      properties:
                        effect:
                          description: |-
                            Effect indicates the taint effect to match. Empty means match all taint effects.
                            When specified, allowed values are NoSchedule, PreferNoSchedule and NoExecute.
                          type: string
                        key:
                          description: |-
                            Key is the taint key that the toleration applies to. Empty means match all taint keys.
                            If the key is empty, operator must be Exists; this combination means to match all values and all keys.
                          type: string
                        operator:
                          description: |-
                            Operator represents a key's relationship to the value.
                            Valid operators are Exists, Equal, Lt, and Gt. Defaults to Equal.
                            Exists is equivalent to wildcard for value, so that a pod can
                            tolerate all taints of a particular category.
                            Lt and Gt perform numeric comparisons (requires feature gate TaintTolerationComparisonOperators).
                          type: string
                        tolerationSeconds:
                          description: |-
                            TolerationSeconds represents the period of time the toleration (which must be
                            of effect NoExecute, otherwise this field is ignored) tolerates the taint. By default,
                            it is not set, which means tolerate the taint forever (do not evict). Zero and
                            negative values will be treated as 0 (evict immediately) by the system.
                          format: int64
                          type: integer
                        value:
                          description: |-
                            Value is the taint value the toleration matches to.
                            If the operator is Exists, the value should be empty, otherwise just a regular string.
                          type: string
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              mirror:
                description: MirrorSpec keeps a standby copy of each claim in another
                  cluster.
                properties:
                  peer:
                    description: Peer names a MirrorPeer that lists this namespace.
                    pattern: ^[a-z0-9-]{1,40}$
                    type: string
                  schedule:
                    description: Schedule defaults to the shortest period of spec.snapshots,
                      or else to hourly.
                    enum:
                    - quarter-hourly
                    - hourly
                    - daily
                    - weekly
                    type: string
                required:
                - peer
                type: object
              repository:
                description: Repository stores the backups. The first backup creates
                  it if needed.
                properties:
                  claimName:
                    description: ClaimName names a claim in this namespace that is
                      mounted at /repository, for a repository in a directory, such
                      as an NFS share.
                    maxLength: 253
                    type: string
                  secretName:
                    description: |-
                      SecretName names a Secret in this namespace with restic's environment variables: RESTIC_REPOSITORY, RESTIC_PASSWORD, and those of the
                      storage, such as AWS_ACCESS_KEY_ID. It may also have the files ca.crt, ssh-privatekey and known_hosts.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - secretName
                type: object
              selector:
                description: Selector selects claims in this namespace by their labels.
                  {} selects all of them.
                properties:
                  matchExpressions:
                    description: matchExpressions is a list of label selector requirements.
                      The requirements are ANDed.
                    items:
                      description: |-
                        A label selector requirement is a selector that contains values, a key, and an operator that
                        relates the key and values.
                      properties:
                        key:
                          description: key is the label key that the selector applies
                            to.
                          type: string
                        operator:
                          description: |-
                            operator represents a key's relationship to a set of values.
                            Valid operators are In, NotIn, Exists and DoesNotExist.
                          type: string
                        values:
                          description: |-
                            values is an array of string values. If the operator is In or NotIn,
                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                            the values array must be empty. This array is replaced during a strategic
                            merge patch.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - key
                      - operator
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  matchLabels:
                    additionalProperties:
                      type: string
                    description: |-
                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                    type: object
                type: object
                x-kubernetes-map-type: atomic
              snapshots:
                description: Snapshots is the rule for VolumeSnapshots.
                properties:
                  daily:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  hourly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  monthly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  weekly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  yearly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: 'spec.snapshots: want at most 80 snapshots in total, because
                    CephFS limits the snapshots of a volume'
                  rule: self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0)
                    + self.?monthly.orValue(0) + self.?yearly.orValue(0) <= 80
                - message: 'want the number to keep for at least one period, as in
                    {daily: 7}'
                  rule: self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0)
                    + self.?monthly.orValue(0) + self.?yearly.orValue(0) > 0
              suspend:
                description: Suspend stops the schedules and the expiry of snapshots.
                  A run in progress finishes.
                type: boolean
              volumeSnapshotClassName:
                description: VolumeSnapshotClassName is the class of the snapshots,
                  for the claims of its driver. By default the operator chooses a
                  class.
                maxLength: 253
                type: string
            type: object
            x-kubernetes-validations:
            - message: 'spec: want snapshots, or a repository for backups, or a mirror'
              rule: has(self.snapshots) || has(self.repository) || has(self.mirror)
            - message: 'spec.selector: is required, unless there is a bucketSelector'
              rule: has(self.selector) || has(self.bucketSelector)
            - message: 'spec.repository: is required for spec.bucketSelector'
              rule: '!has(self.bucketSelector) || has(self.repository)'
            - message: 'spec.repository: is required for spec.backups'
              rule: '!has(self.backups) || has(self.repository)'
            - message: 'spec.backupOptions.at: a rule with hourly backups has no time
                of day'
              rule: '!has(self.backupOptions) || !has(self.backupOptions.at) || self.?backups.?hourly.orValue(0)
                == 0'
          status:
            default: {}
            description: VolumeProtectionStatus is the observed state of the snapshots
              and backups.
            properties:
              claims:
                description: Claims are the selected claims that are bound.
                items:
                  description: ProtectedClaim is the state of one claim's snapshots
                    and backups.
                  properties:
                    backupFailure:
                      description: BackupFailure is set if the last backup failed.
                      properties:
                        count:
                          description: Count is the number of runs that failed in
                            a row.
                          type: integer
                        message:
                          type: string
                        time:
                          format: date-time
                          type: string
                      required:
                      - count
                      - message
                      - time
                      type: object
                    backupLate:
                      description: BackupLate is true while the scheduled backup is
                        overdue.
                      type: boolean
                    backupRequest:
                      description: BackupRequest is the last value of the annotation
                        holdfast.io/backup-now for which a backup has finished or
                        failed.
                      type: string
                    bucket:
                      description: Bucket is the bucket of an ObjectBucketClaim.
                      type: string
                    keptSnapshot:
                      description: |-
                        KeptSnapshot is the VolumeSnapshot of that backup, with which the next backup finds the changed files. It may be deleted; the next
                        backup then reads all files.
                      type: string
                    keptSnapshotReleased:
                      description: KeptSnapshotReleased is the reason why the operator
                        has deleted that VolumeSnapshot.
                      type: string
                    lastBackup:
                      description: LastBackup is the time of the snapshot in the last
                        good backup.
                      format: date-time
                      type: string
                    lastBackupID:
                      description: LastBackupID is the ID of that backup in restic.
                      type: string
                    lastScheduledBackup:
                      description: LastScheduledBackup is like LastBackup, but ignores
                        the backups on request.
                      format: date-time
                      type: string
                    lastSnapshot:
                      format: date-time
                      type: string
                    lastTest:
                      description: LastTest is the time of the last successful test
                        that restored samples of this claim.
                      format: date-time
                      type: string
                    mirror:
                      description: Mirror is set if the claim is mirrored. While it
                        is the copy, its snapshots and backups pause.
                      properties:
                        claim:
                          description: Claim is NAMESPACE/NAME. The claim of a copy
                            may not exist here.
                          type: string
                        complete:
                          description: Complete is the time of the data in the newest
                            complete copy.
                          format: date-time
                          type: string
                        id:
                          type: string
                        message:
                          type: string
                        peer:
                          type: string
                        percent:
                          description: Percent is the progress of a transfer.
                          type: integer
                        reason:
                          description: Reason and Message describe a problem, or why
                            a copy gets no more updates.
                          type: string
                        role:
                          description: Role is primary or copy. It is empty if the
                            mirror could not start.
                          type: string
                        unsentSnapshot:
                          description: UnsentSnapshot has the content that the volume
                            had when the peer's promotion made it the copy. It never
                            expires.
                          type: string
                      required:
                      - peer
                      type: object
                    name:
                      description: Name starts with obc/ for an ObjectBucketClaim.
                      type: string
                    readAll:
                      description: ReadAll is the reason why the last good backup
                        skipped no file. It is empty for a first backup, and for a
                        block volume.
                      type: string
                    scheduledSince:
                      description: ScheduledSince is the time since which the claim
                        has a rule for backups.
                      format: date-time
                      type: string
                    snapshotError:
                      type: string
                    snapshots:
                      description: Snapshots is the number of scheduled snapshots
                        that are ready.
                      type: integer
                    type:
                      description: Type is rbd, cephfs or bucket. It is empty for
                        a volume of another driver.
                      type: string
                    uid:
                      description: |-
                        UID is a type that holds unique ID values, including UUIDs.  Because we
                        don't ONLY use UUIDs, this is an alias to string.  Being a type captures
                        intent and helps make sure that UIDs and names do not get conflated.
                      type: string
                    wiped:
                      description: |-
                        Wiped is true if a scheduled backup found the claim empty, although it had files before. A backup on request confirms that it should
                        be empty.
                      type: boolean
                  required:
                  - name
                  - uid
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              conditions:
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions
                  describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              repository:
                description: BackupRepositoryStatus is the state of a VolumeProtection's
                  repository.
                properties:
                  appendOnly:
                    description: AppendOnly is true if the repository refused deletions
                      during the last backup, so that no backup expires.
                    type: boolean
                  damaged:
                    description: |-
                      Damaged is true if a test, a backup or a VolumeRestore has found damaged data. No backup expires, and tests read all data, until one
                      passes.
                    type: boolean
                  id:
                    description: ID is restic's ID of the repository. Once it is known,
                      runs refuse to use or create another repository.
                    type: string
                  lastTest:
                    description: LastTest is the time of the last successful test.
                    format: date-time
                    type: string
                  local:
                    description: Local is true if the repository is stored in the
                      Ceph cluster of the claims, and would be lost with it.
                    type: boolean
                  source:
                    description: Source is the spec.repository that this status describes.
                    properties:
                      claimName:
                        description: ClaimName names a claim in this namespace that
                          is mounted at /repository, for a repository in a directory,
                          such as an NFS share.
                        maxLength: 253
                        type: string
                      secretName:
                        description: |-
                          SecretName names a Secret in this namespace with restic's environment variables: RESTIC_REPOSITORY, RESTIC_PASSWORD, and those of the
                          storage, such as AWS_ACCESS_KEY_ID. It may also have the files ca.crt, ssh-privatekey and known_hosts.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - secretName
                    type: object
                  testFailure:
                    description: TestFailure is set if the last test, or the pruning
                      after it, failed.
                    properties:
                      count:
                        description: Count is the number of runs that failed in a
                          row.
                        type: integer
                      message:
                        type: string
                      time:
                        format: date-time
                        type: string
                    required:
                    - count
                    - message
                    - time
                    type: object
                  testRequest:
                    description: TestRequest is the last value of the annotation holdfast.io/test-now
                      for which a test has finished or failed.
                    type: string
                type: object
              retention:
                description: RetentionStatus has the rules by which snapshots and
                  backups expire. A shorter rule in the spec takes effect after a
                  week.
                properties:
                  backups:
                    description: |-
                      RetentionRule is the number of hours, days, weeks, months and years of which one item is kept. The shortest of these periods is also the
                      schedule. Periods are in UTC.
                    properties:
                      daily:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      hourly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      monthly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      weekly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      yearly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                    type: object
                    x-kubernetes-validations:
                    - message: 'want the number to keep for at least one period, as
                        in {daily: 7}'
                      rule: self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0)
                        + self.?monthly.orValue(0) + self.?yearly.orValue(0) > 0
                  next:
                    description: RetentionRules are the rules for snapshots and for
                      backups.
                    properties:
                      backups:
                        description: |-
                          RetentionRule is the number of hours, days, weeks, months and years of which one item is kept. The shortest of these periods is also the
                          schedule. Periods are in UTC.
                        properties:
                          daily:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          hourly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          monthly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          weekly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          yearly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                        type: object
                        x-kubernetes-validations:
                        - message: 'want the number to keep for at least one period,
                            as in {daily: 7}'
                          rule: self.?hourly.orValue(0) + self.?daily.orValue(0) +
                            self.?weekly.orValue(0) + self.?monthly.orValue(0) + self.?yearly.orValue(0)
                            > 0
                      snapshots:
                        description: |-
                          RetentionRule is the number of hours, days, weeks, months and years of which one item is kept. The shortest of these periods is also the
                          schedule. Periods are in UTC.
                        properties:
                          daily:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          hourly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          monthly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          weekly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          yearly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                        type: object
                        x-kubernetes-validations:
                        - message: 'want the number to keep for at least one period,
                            as in {daily: 7}'
                          rule: self.?hourly.orValue(0) + self.?daily.orValue(0) +
                            self.?weekly.orValue(0) + self.?monthly.orValue(0) + self.?yearly.orValue(0)
                            > 0
                    type: object
                  snapshots:
                    description: |-
                      RetentionRule is the number of hours, days, weeks, months and years of which one item is kept. The shortest of these periods is also the
                      schedule. Periods are in UTC.
                    properties:
                      daily:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      hourly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      monthly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      weekly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      yearly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                    type: object
                    x-kubernetes-validations:
                    - message: 'want the number to keep for at least one period, as
                        in {daily: 7}'
                      rule: self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0)
                        + self.?monthly.orValue(0) + self.?yearly.orValue(0) > 0
                  until:
                    description: Until is the time at which the shorter rules in Next
                      take effect.
                    format: date-time
                    type: string
                type: object
              run:
                description: Run is the backup or test in progress. One runs at a
                  time.
                properties:
                  action:
                    description: Action is backup, test, find or restore.
                    type: string
                  claims:
                    description: Claims are the claim that is backed up, or the claims
                      whose backups are tested.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  finished:
                    description: Finished is true once the result is recorded, while
                      the objects are being deleted.
                    type: boolean
                  jobCreated:
                    description: JobCreated is the time at which the Job was created.
                    format: date-time
                    type: string
                  name:
                    description: Name is the name of the Job, and of its temporary
                      claim and VolumeSnapshot.
                    type: string
                  request:
                    description: Request is the value that the annotation holdfast.io/backup-now
                      or holdfast.io/test-now had at the start.
                    type: string
                  scheduled:
                    description: Scheduled is true for a backup that expires by the
                      rule.
                    type: boolean
                  started:
                    format: date-time
                    type: string
                  waits:
                    description: Waits describes the current step.
                    type: string
                required:
                - action
                - name
                - started
                type: object
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: want at most 63 characters, because it is a label
            of the snapshots'
          rule: size(self.metadata.name) <= 63
    served: true
    storage: true
    subresources:
      status: {}
