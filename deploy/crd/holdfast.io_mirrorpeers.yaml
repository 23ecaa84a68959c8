---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and so the links to other clusters
  name: mirrorpeers.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: MirrorPeer
    listKind: MirrorPeerList
    plural: mirrorpeers
    singular: mirrorpeer
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.used
      name: Used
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
          MirrorPeer links this cluster to another one, with or without Kubernetes, so that each can keep standby copies of the other's volumes.
          Deleting it revokes the peer, and keeps the copies.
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
            description: MirrorPeerSpec specifies a link, and its limits.
            properties:
              address:
                description: Address is the HOST:PORT at which the cluster that invites
                  is reached. It defaults to that of the Service, or of the token.
                maxLength: 300
                type: string
              bandwidthLimit:
                anyOf:
                - type: integer
                - type: string
                description: BandwidthLimit is the most bytes that this cluster sends
                  to the peer in a second, such as 5Mi.
                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
              invite:
                description: Invite makes this the cluster that listens. The other
                  one may be behind NAT.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations configure the load balancer.
                    type: object
                  nodePort:
                    description: NodePort defaults to a free one.
                    format: int32
                    type: integer
                  serviceType:
                    description: ServiceType defaults to LoadBalancer.
                    enum:
                    - LoadBalancer
                    - NodePort
                    - ClusterIP
                    type: string
                type: object
              keep:
                description: 'Keep is the rule for the snapshots of the copies. The
                  default is {hourly: 24, daily: 7, weekly: 4}.'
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
              namespaces:
                description: |-
                  Namespaces may send claims to the peer, and get the copies of the peer's namespaces of the same names. The first one also gets the
                  copies of volumes that have no claim.
                items:
                  pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                  type: string
                maxItems: 256
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              passphraseSecretName:
                description: |-
                  PassphraseSecretName names a Secret in this namespace whose values are the other cluster's passphrases, or files of `holdfast keys
                  export`. The operator uses them once for each encrypted copy, which it then stores under the passphrase of the StorageClass.
                maxLength: 253
                type: string
              space:
                anyOf:
                - type: integer
                - type: string
                description: Space limits the peer's copies and their snapshots in
                  this cluster, before replication. That includes the changes that
                  it sends back.
                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
              storageClassNames:
                description: StorageClassNames has a class of RBD and one of CephFS
                  for the peer's copies. Without one, copies of that type are refused.
                items:
                  type: string
                maxItems: 2
                type: array
                x-kubernetes-list-type: set
              tokenSecretName:
                description: |-
                  TokenSecretName names a Secret in this namespace, whose key "token" has the other cluster's invitation. A new token replaces the link.
                  With spec.invite, the operator creates the Secret.
                maxLength: 253
                minLength: 1
                type: string
            required:
            - namespaces
            - space
            - tokenSecretName
            type: object
            x-kubernetes-validations:
            - message: 'spec.invite: cannot be added or removed: create the MirrorPeer
                again'
              rule: has(self.invite) == has(oldSelf.invite)
            - message: 'spec.address: is required for a NodePort'
              rule: self.?invite.?serviceType.orValue('LoadBalancer') != 'NodePort'
                || has(self.address)
          status:
            default: {}
            description: MirrorPeerStatus is the observed state of a link.
            properties:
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
              deleteRequest:
                description: DeleteRequest is the last value of the annotation holdfast.io/delete-copy
                  that was carried out.
                type: string
              mirrors:
                description: Mirrors are the volumes that this cluster sends to the
                  peer, and the copies that it gets.
                items:
                  description: ClaimMirror is the state of a mirrored volume in this
                    cluster.
                  properties:
                    claim:
                      description: Claim is NAMESPACE/NAME. The claim of a copy may
                        not exist here.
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
                      description: Reason and Message describe a problem, or why a
                        copy gets no more updates.
                      type: string
                    role:
                      description: Role is primary or copy. It is empty if the mirror
                        could not start.
                      type: string
                    unsentSnapshot:
                      description: UnsentSnapshot has the content that the volume
                        had when the peer's promotion made it the copy. It never expires.
                      type: string
                  required:
                  - peer
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions
                  describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              renewRequest:
                description: RenewRequest is the last value of the annotation holdfast.io/renew-invitation
                  that was carried out.
                type: string
              used:
                anyOf:
                - type: integer
                - type: string
                description: Used is the part of spec.space that the copies occupy.
                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: use at most 40 letters, digits and dashes, and
            not ''none'''
          rule: self.metadata.name.matches('^[a-z0-9-]{1,40}$') && self.metadata.name
            != 'none'
    served: true
    storage: true
    subresources:
      status: {}
