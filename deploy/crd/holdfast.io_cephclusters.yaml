---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
  name: cephclusters.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: CephCluster
    listKind: CephClusterList
    plural: cephclusters
    singular: cephcluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.health
      name: Health
      type: string
    - jsonPath: .status.mons
      name: Mons
      type: string
    - jsonPath: .status.osds
      name: OSDs
      type: string
    - jsonPath: .status.usable
      name: Usable
      type: string
    - jsonPath: .status.used
      name: Used
      type: string
    - jsonPath: .status.ceph
      name: Ceph
      priority: 1
      type: string
    - jsonPath: .status.task
      name: Task
      priority: 1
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
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            default: {}
            properties:
              adopt:
                maxLength: 36
                pattern: ^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$
                type: string
              cephConfig:
                additionalProperties:
                  additionalProperties:
                    type: string
                  type: object
                maxProperties: 100
                type: object
              cephVersion:
                properties:
                  image:
                    type: string
                type: object
              cleanupPolicy:
                properties:
                  confirmation:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.cleanupPolicy.confirmation: disks are not erased
                        with the cluster: leave it out, and erase the disks afterwards
                        by `holdfast disks wipe`, which names their serial numbers'
                      rule: self == ''
                type: object
                x-kubernetes-preserve-unknown-fields: true
              continueUpgradeAfterChecksEvenIfNotHealthy:
                type: boolean
                x-kubernetes-validations:
                - message: 'spec.continueUpgradeAfterChecksEvenIfNotHealthy: daemons
                    are not ended while data depends on them: leave it out'
                  rule: '!self'
              dashboard:
                properties:
                  enabled:
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.dashboard.enabled: there is no dashboard: leave it
                    out'
                  rule: '!has(self.enabled) || !self.enabled'
              dataDirHostPath:
                default: /var/lib/holdfast
                maxLength: 200
                type: string
                x-kubernetes-validations:
                - message: 'spec.dataDirHostPath: want an absolute path'
                  rule: self.startsWith('/')
                - message: 'spec.dataDirHostPath: cannot be changed, because the monitors''
                    stores are there'
                  rule: self == oldSelf
              disruptionManagement:
                properties:
                  managePodBudgets:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.disruptionManagement.managePodBudgets: drains
                        are always kept from ending what data depends on: leave it
                        out'
                      rule: self
                  osdMaintenanceTimeout:
                    maximum: 10080
                    minimum: 0
                    type: integer
                  osdOutAfter:
                    maxLength: 20
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.disruptionManagement.osdOutAfter: want at least
                        1m, such as 30m, because the data of a node that restarts
                        must not move'
                      rule: self.matches('^([0-9]+(s|m|h))+$') && duration(self) >=
                        duration('1m')
                  taintOutOfServiceAfter:
                    maxLength: 20
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.disruptionManagement.taintOutOfServiceAfter:
                        want at least 1m, such as 5m, because a node that restarts
                        must not lose its pods'
                      rule: self.matches('^([0-9]+(s|m|h))+$') && duration(self) >=
                        duration('1m')
                type: object
                x-kubernetes-preserve-unknown-fields: true
              external:
                properties:
                  enable:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.external.enable: a Ceph cluster that exists needs
                        no CephCluster: docs/kubernetes.md says how to join it'
                      rule: '!self'
                type: object
                x-kubernetes-preserve-unknown-fields: true
              healthCheck:
                properties:
                  daemonHealth:
                    properties:
                      mon:
                        properties:
                          timeout:
                            maxLength: 20
                            pattern: ^([0-9]+(s|m|h))+$
                            type: string
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              logCollector:
                properties:
                  enabled:
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.logCollector.enabled: there are no log files to collect,
                    because daemons log to stdout: leave it out'
                  rule: '!has(self.enabled) || !self.enabled'
              mgr:
                default: {}
                properties:
                  count:
                    default: 2
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.mgr.count: want 1 or 2: one works, and one waits
                        to take over'
                      rule: self in [1, 2]
                type: object
              mon:
                default: {}
                properties:
                  allowMultiplePerNode:
                    type: boolean
                  count:
                    default: 3
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.mon.count: want 1, 3 or 5, so that a majority
                        can decide'
                      rule: self in [1, 3, 5]
                type: object
              network:
                default: {}
                properties:
                  connections:
                    default: {}
                    properties:
                      compression:
                        properties:
                          enabled:
                            type: boolean
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                        - message: 'spec.network.connections.compression.enabled:
                            data is not compressed on the network: leave it out'
                          rule: '!has(self.enabled) || !self.enabled'
                      encryption:
                        default: {}
                        properties:
                          enabled:
                            default: false
                            type: boolean
                            x-kubernetes-validations:
                            - message: 'spec.network.connections.encryption.enabled:
                                cannot be changed after the cluster was made'
                              rule: self == oldSelf
                        type: object
                    type: object
                  provider:
                    default: ""
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.network.provider: want host, or leave it out
                        for the network of the pods'
                      rule: self in ['', 'host']
                    - message: 'spec.network.provider: cannot be changed after the
                        cluster was made, because the monitors have their addresses
                        there'
                      rule: self == oldSelf
                type: object
              policy:
                properties:
                  bytes:
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.bytes: want a size such as 30TB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                  device_class:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.device_class: want hdd, ssd, nvme or another
                        class of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  failure_domain:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.failure_domain: want osd, host, rack or another
                        type of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  failures:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'policy.failures: a pool can survive 1 to 4 failures'
                      rule: self >= 1 && self <= 4
                  objects:
                    format: int64
                    type: integer
                    x-kubernetes-validations:
                    - message: 'policy.objects: want a number of objects'
                      rule: self >= 0
                  osd_memory:
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.osd_memory: want a size such as 4GiB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                  pg_bytes:
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.pg_bytes: want a size such as 50GB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                  pgs_per_osd:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'policy.pgs_per_osd: want 1 to 1000'
                      rule: self >= 1 && self <= 1000
                  profile:
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.profile: want rbd, cephfs, search or backup'
                      rule: self in ['rbd', 'cephfs', 'search', 'backup']
                type: object
              removeOSDsIfOutAndSafeToRemove:
                type: boolean
              resources:
                additionalProperties:
                  properties:
                    claims:
                      items:
                        properties:
                          name:
                            type: string
                          request:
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
                      type: object
                    requests:
                      additionalProperties:
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                      type: object
                  type: object
                maxProperties: 10
                type: object
                x-kubernetes-validations:
                - message: 'spec.resources: want mon, mgr, mds, osd or rgw'
                  rule: self.all(kind, kind in ['mon', 'mgr', 'mds', 'osd', 'rgw'])
              skipUpgradeChecks:
                type: boolean
                x-kubernetes-validations:
                - message: 'spec.skipUpgradeChecks: daemons are not ended while data
                    depends on them: leave it out'
                  rule: '!self'
              storage:
                properties:
                  config:
                    properties:
                      databaseSizeMB:
                        maxLength: 100
                        type: string
                      deviceClass:
                        maxLength: 100
                        type: string
                      encryptedDevice:
                        maxLength: 100
                        type: string
                      metadataDevice:
                        maxLength: 1000
                        type: string
                      osdsPerDevice:
                        maxLength: 100
                        type: string
                      walSizeMB:
                        maxLength: 100
                        type: string
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'spec.storage.config.metadataDevice: an OSD has all
                        its data on one disk: leave it out'
                      rule: '!has(self.metadataDevice)'
                    - message: 'spec.storage.config.osdsPerDevice: a disk becomes
                        one OSD: leave it out'
                      rule: '!has(self.osdsPerDevice) || self.osdsPerDevice == ''1'''
                    - message: 'spec.storage.config.databaseSizeMB, walSizeMB: an
                        OSD has all its data on one disk: leave them out'
                      rule: '!has(self.databaseSizeMB) && !has(self.walSizeMB)'
                    - message: 'spec.storage.config.deviceClass: OSDs get the class
                        that their disks are of: leave it out'
                      rule: '!has(self.deviceClass)'
                    - message: 'spec.storage.config.encryptedDevice: want ''true''
                        or ''false'''
                      rule: '!has(self.encryptedDevice) || self.encryptedDevice in
                        [''true'', ''false'']'
                  deviceFilter:
                    maxLength: 1000
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.storage.deviceFilter: names such as sdb change
                        between boots: select disks by spec.storage.match'
                      rule: self == ''
                  devicePathFilter:
                    maxLength: 1000
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.storage.devicePathFilter: paths of devices change
                        between boots: select disks by spec.storage.match'
                      rule: self == ''
                  devices:
                    items:
                      properties:
                        config:
                          additionalProperties:
                            type: string
                          maxProperties: 10
                          type: object
                          x-kubernetes-validations:
                          - message: 'spec.storage devices.config: OSDs are laid out
                              alike on all disks: say it in spec.storage.config'
                            rule: self.size() == 0
                        name:
                          maxLength: 300
                          type: string
                          x-kubernetes-validations:
                          - message: 'spec.storage devices: names such as sdb change
                              between boots: want a name below /dev/disk/by-id, or
                              select disks by spec.storage.match'
                            rule: self.startsWith('/dev/disk/by-id/')
                      required:
                      - name
                      type: object
                    maxItems: 500
                    type: array
                    x-kubernetes-list-type: atomic
                  match:
                    maxLength: 1000
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.storage.match: names of devices such as sdb change
                        between boots: want size=, model=, serial=, by-id=, bus= or
                        rotational='
                      rule: '!self.matches(''(^|,) *(name|dev|device|path) *='')'
                    - message: 'spec.storage.match: count= is for plans: here every
                        disk that matches is taken'
                      rule: '!self.matches(''(^|,) *count *='')'
                  nodes:
                    items:
                      properties:
                        config:
                          additionalProperties:
                            type: string
                          maxProperties: 10
                          type: object
                          x-kubernetes-validations:
                          - message: 'spec.storage.nodes.config: OSDs are laid out
                              alike on all nodes: say it in spec.storage.config'
                            rule: self.size() == 0
                        deviceFilter:
                          maxLength: 1000
                          type: string
                          x-kubernetes-validations:
                          - message: 'spec.storage.nodes.deviceFilter: names such
                              as sdb change between boots: select disks by match'
                            rule: self == ''
                        devicePathFilter:
                          maxLength: 1000
                          type: string
                          x-kubernetes-validations:
                          - message: 'spec.storage.nodes.devicePathFilter: paths of
                              devices change between boots: select disks by match'
                            rule: self == ''
                        devices:
                          items:
                            properties:
                              config:
                                additionalProperties:
                                  type: string
                                maxProperties: 10
                                type: object
                                x-kubernetes-validations:
                                - message: 'spec.storage devices.config: OSDs are
                                    laid out alike on all disks: say it in spec.storage.config'
                                  rule: self.size() == 0
                              name:
                                maxLength: 300
                                type: string
                                x-kubernetes-validations:
                                - message: 'spec.storage devices: names such as sdb
                                    change between boots: want a name below /dev/disk/by-id,
                                    or select disks by spec.storage.match'
                                  rule: self.startsWith('/dev/disk/by-id/')
                            required:
                            - name
                            type: object
                          maxItems: 100
                          type: array
                          x-kubernetes-list-type: atomic
                        match:
                          maxLength: 1000
                          type: string
                          x-kubernetes-validations:
                          - message: 'spec.storage.nodes.match: want size=, model=,
                              serial=, by-id=, bus= or rotational='
                            rule: '!self.matches(''(^|,) *(name|dev|device|path|count)
                              *='')'
                        name:
                          maxLength: 253
                          minLength: 1
                          type: string
                        useAllDevices:
                          type: boolean
                      required:
                      - name
                      type: object
                    maxItems: 500
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  storageClassDeviceSets:
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 10000
                    type: array
                    x-kubernetes-validations:
                    - message: 'spec.storage.storageClassDeviceSets: OSDs are made
                        of the nodes'' disks, not of volumes: select disks by spec.storage.match'
                      rule: self.size() == 0
                  useAllDevices:
                    type: boolean
                  useAllNodes:
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: 'spec.storage.useAllNodes: with spec.storage.nodes only
                    the nodes in that list get OSDs: leave one of both out'
                  rule: '!has(self.nodes) || self.nodes.size() == 0 || !has(self.useAllNodes)
                    || !self.useAllNodes'
                - message: 'spec.storage.useAllNodes: false selects no node: list
                    nodes in spec.storage.nodes, or leave it out'
                  rule: '!has(self.useAllNodes) || self.useAllNodes || has(self.nodes)
                    && self.nodes.size() > 0'
            type: object
            x-kubernetes-validations:
            - message: 'spec.mon.allowMultiplePerNode: with spec.network.provider
                host a node has one address, and so one monitor: leave it out'
              rule: '!has(self.mon) || !has(self.mon.allowMultiplePerNode) || !self.mon.allowMultiplePerNode
                || !has(self.network) || self.network.provider != ''host'''
          status:
            properties:
              ceph:
                type: string
              conditions:
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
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
              disksApproved:
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              disksLeft:
                items:
                  properties:
                    disk:
                      type: string
                    node:
                      type: string
                    serial:
                      type: string
                    size:
                      type: string
                    why:
                      type: string
                  required:
                  - disk
                  - node
                  - why
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              fsid:
                type: string
              health:
                type: string
              mons:
                type: string
              osds:
                type: string
              plans:
                items:
                  properties:
                    capacity:
                      type: string
                    copies:
                      type: string
                    disks:
                      items:
                        type: string
                      type: array
                    id:
                      type: string
                    lasts:
                      type: string
                    node:
                      type: string
                    reasons:
                      items:
                        type: string
                      type: array
                    token:
                      type: string
                    what:
                      type: string
                  required:
                  - copies
                  - id
                  - token
                  - what
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              task:
                type: string
              usable:
                type: string
              used:
                type: string
            type: object
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: at most 40 characters, because the names of the
            daemons'' objects begin with it'
          rule: self.metadata.name.size() <= 40
    served: true
    storage: true
    subresources:
      status: {}
