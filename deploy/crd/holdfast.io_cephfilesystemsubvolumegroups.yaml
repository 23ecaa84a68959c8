---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
  name: cephfilesystemsubvolumegroups.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: CephFilesystemSubVolumeGroup
    listKind: CephFilesystemSubVolumeGroupList
    plural: cephfilesystemsubvolumegroups
    singular: cephfilesystemsubvolumegroup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.filesystemName
      name: Filesystem
      type: string
    - jsonPath: .status.clusterID
      name: Cluster ID
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Waits for
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].lastTransitionTime
      name: Since
      type: date
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          CephFilesystemSubVolumeGroup is a directory of a file system that contains a separate set of volumes. StorageClasses refer to it by its
          clusterID. Deleting it does not delete the directory or its volumes.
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
            description: SubVolumeGroupSpec is the desired state of a subvolume group.
            properties:
              clusterID:
                description: ClusterID is the name by which StorageClasses refer to
                  the group. By default it is generated.
                maxLength: 100
                type: string
                x-kubernetes-validations:
                - message: 'spec.clusterID: want 1 to 40 letters, digits, ''-'' or
                    ''_'''
                  rule: self.matches('^[A-Za-z0-9_-]{1,40}$')
                - message: 'spec.clusterID: cannot be changed, because the IDs of
                    volumes contain it: create another CephFilesystemSubVolumeGroup'
                  rule: self == oldSelf
              dataPoolName:
                description: DataPoolName is the data pool for new files, by its name
                  in the CephFilesystem. The default is the first one.
                maxLength: 100
                type: string
              filesystemName:
                description: FilesystemName is the name of a CephFilesystem.
                maxLength: 63
                type: string
                x-kubernetes-validations:
                - message: 'spec.filesystemName: want the name of a CephFilesystem'
                  rule: self.matches('^[A-Za-z0-9_-]+$')
                - message: 'spec.filesystemName: cannot be changed, because the group
                    may contain volumes: create another CephFilesystemSubVolumeGroup'
                  rule: self == oldSelf
              name:
                description: Name is the group's name in Ceph. The default is the
                  object's name.
                maxLength: 63
                type: string
                x-kubernetes-validations:
                - message: 'spec.name: want letters, digits, ''-'', ''_'' or ''.'''
                  rule: self.matches('^[A-Za-z0-9][A-Za-z0-9_.-]*$')
                - message: 'spec.name: cannot be changed, because the group may contain
                    volumes: create another CephFilesystemSubVolumeGroup'
                  rule: self == oldSelf
              pinning:
                description: 'Pinning spreads the group over the active metadata servers.
                  By default each volume is pinned to one of them (distributed: 1).'
                properties:
                  distributed:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.pinning.distributed: want 1 (each volume stays
                        with one metadata server) or 0'
                      rule: self in [0, 1]
                  export:
                    description: Export pins the whole group to the metadata server
                      with this rank. -1 removes the pin.
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.pinning.export: want the rank of a metadata server,
                        or -1'
                      rule: self >= -1 && self <= 255
                  random:
                    description: Random is the probability that a new directory is
                      pinned to a random metadata server.
                    type: number
                    x-kubernetes-validations:
                    - message: 'spec.pinning.random: want a probability from 0.0 to
                        1.0'
                      rule: self >= 0.0 && self <= 1.0
                type: object
                x-kubernetes-validations:
                - message: 'spec.pinning: want one of export, distributed and random'
                  rule: '(has(self.export) ? 1 : 0) + (has(self.distributed) ? 1 :
                    0) + (has(self.random) ? 1 : 0) <= 1'
              quota:
                description: Quota limits the total size of the group's volumes.
                maxLength: 30
                type: string
                x-kubernetes-validations:
                - message: 'spec.quota: want a size such as 10Gi or 500GB'
                  rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
            required:
            - filesystemName
            type: object
            x-kubernetes-validations:
            - message: 'spec.name: cannot be changed, because the group may contain
                volumes: create another CephFilesystemSubVolumeGroup'
              rule: has(self.name) == has(oldSelf.name)
            - message: 'spec.clusterID: cannot be changed, because the IDs of volumes
                contain it: create another CephFilesystemSubVolumeGroup'
              rule: has(self.clusterID) == has(oldSelf.clusterID)
          status:
            default: {}
            description: SubVolumeGroupStatus is the observed state of a subvolume
              group.
            properties:
              clusterID:
                description: ClusterID is the value of clusterID for StorageClasses
                  of this group.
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
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions
                  describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
