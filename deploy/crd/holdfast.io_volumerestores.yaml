---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and so the restores in progress
  name: volumerestores.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: VolumeRestore
    listKind: VolumeRestoreList
    plural: volumerestores
    singular: volumerestore
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.claim.name
      name: Claim
      type: string
    - jsonPath: .status.backup.time
      name: Backup
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: State
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          VolumeRestore creates a claim from a backup or a standby copy. No pod can use an incomplete claim, and none is overwritten. Deleting a
          VolumeRestore cancels a restore in progress, and does not delete the restored claim.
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
            description: VolumeRestoreSpec specifies a backup, and the claim to create
              from it.
            properties:
              backup:
                description: Backup selects the backup. By default it is the newest
                  backup of the volume that has the new claim's name.
                properties:
                  at:
                    description: At is the latest time, such as 2027-01-05T12:00:00Z.
                    format: date-time
                    type: string
                  id:
                    description: ID is the ID of restic's snapshot, or at least its
                      first 8 characters.
                    pattern: ^[0-9a-f]{8,64}$
                    type: string
                  type:
                    description: Type is needed only if volumes or buckets of several
                      types have the same name.
                    enum:
                    - rbd
                    - cephfs
                    - bucket
                    type: string
                  volume:
                    description: Volume is the name of the claim that was backed up,
                      or of a volume on a machine.
                    maxLength: 253
                    type: string
                type: object
              claim:
                description: |-
                  RestoredClaim describes the new claim. Its volumeMode is that of the backup. The backup of a bucket becomes an
                  ObjectBucketClaim, and needs a class for buckets.
                properties:
                  accessModes:
                    description: |-
                      AccessModes defaults to those of the claim that was backed up, if the class supports them. Otherwise it defaults to ReadWriteMany for a
                      class of CephFS, and to ReadWriteOnce for other classes.
                    items:
                      type: string
                    maxItems: 4
                    type: array
                    x-kubernetes-list-type: atomic
                  allowUnencrypted:
                    description: AllowUnencrypted permits a class without encryption
                      for the backup of an encrypted volume.
                    type: boolean
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations are the claim's annotations, for example
                      those by which Helm recognises the objects of a release.
                    type: object
                  bucketRules:
                    description: BucketRules also restores a bucket's public policy,
                      lifecycle rules and default retention, which can publish, delete
                      or lock objects.
                    type: boolean
                  labels:
                    additionalProperties:
                      type: string
                    description: |-
                      Labels defaults to the labels of the claim that was backed up, so that its VolumeProtection selects it again. The clone of a
                      standby copy gets none.
                    type: object
                  name:
                    maxLength: 253
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                  size:
                    anyOf:
                    - type: integer
                    - type: string
                    description: Size defaults to the request of the claim that was
                      backed up, and otherwise to the size of its volume.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                  storageClassName:
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                - storageClassName
                type: object
              fromMirror:
                description: FromMirror selects a standby copy of this namespace.
                  It is promoted, unless clone is set.
                properties:
                  claimName:
                    description: ClaimName is the name of the claim or volume in the
                      other cluster. It defaults to the new claim's.
                    maxLength: 253
                    type: string
                  clone:
                    description: Clone creates an independent claim, and the mirror
                      continues. spec.backup.at selects an earlier state.
                    type: boolean
                  force:
                    description: Force promotes the newest complete copy without the
                      other cluster. The Ready condition first shows its age, and
                      how to confirm.
                    type: boolean
                  id:
                    description: ID is needed only if several copies have that name.
                    maxLength: 64
                    type: string
                  unsent:
                    description: Unsent clones the writes that this cluster had not
                      sent when the other one was promoted by force.
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: a clone needs no force
                  rule: '!self.?force.orValue(false) || !self.?clone.orValue(false)'
                - message: unsent writes can only be cloned
                  rule: '!self.?unsent.orValue(false) || self.?clone.orValue(false)'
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
              repository:
                description: BackupRepository is a restic repository.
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
            required:
            - claim
            type: object
            x-kubernetes-validations:
            - message: 'spec: cannot be changed: create another VolumeRestore'
              rule: self == oldSelf
            - message: 'spec: want either a repository or fromMirror'
              rule: has(self.repository) != has(self.fromMirror)
            - message: 'spec.fromMirror: a copy has its own size, and only a clone
                can select an earlier state, with spec.backup.at'
              rule: '!has(self.fromMirror) || !has(self.claim.size) && !self.?backup.?volume.hasValue()
                && !self.?backup.?id.hasValue() && (self.fromMirror.?clone.orValue(false)
                || !self.?backup.?at.hasValue())'
          status:
            default: {}
            description: VolumeRestoreStatus is the progress of a restore.
            properties:
              backup:
                description: Backup is the backup that was found.
                properties:
                  block:
                    type: boolean
                  bucket:
                    description: OriginalBucket describes a bucket that was backed
                      up.
                    properties:
                      maxObjects:
                        format: int64
                        type: integer
                      maxSize:
                        format: int64
                        type: integer
                      name:
                        description: Name is the spec.bucketName of its claim.
                        type: string
                    type: object
                  bytes:
                    format: int64
                    type: integer
                  claim:
                    description: Claim describes the claim that was backed up. It
                      is missing for a machine's volume, and in the backups of older
                      versions.
                    properties:
                      accessModes:
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: atomic
                      labels:
                        additionalProperties:
                          type: string
                        type: object
                      request:
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                    type: object
                  encrypted:
                    type: boolean
                  id:
                    type: string
                  time:
                    format: date-time
                    type: string
                  volume:
                    type: string
                required:
                - bytes
                - id
                - time
                - volume
                type: object
              changed:
                description: Changed describes the metadata that could not be restored.
                type: string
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
              interruptions:
                description: Interruptions counts the Jobs that stopped without a
                  result. The third one fails the restore.
                type: integer
              mirrorSource:
                description: MirrorSource is the standby copy's volume, or the snapshot
                  that is cloned.
                type: string
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions
                  describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              promoted:
                description: Promoted is true once the copy has become the primary.
                type: boolean
              run:
                description: BackupRun is a Job with its temporary objects. The operator
                  records it before it creates them, and removes the record after
                  them.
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
              volumeName:
                description: VolumeName is the PersistentVolume, or obc/NAME for a
                  bucket, once it has all of the data.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
