---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and so the SMB and NFS shares
  name: shares.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: Share
    listKind: ShareList
    plural: shares
    singular: share
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.claimName
      name: Claim
      type: string
    - jsonPath: .status.address
      name: Address
      type: string
    - jsonPath: .status.smb.state
      name: SMB
      type: string
    - jsonPath: .status.nfs.state
      name: NFS
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      type: string
    - jsonPath: .status.node
      name: Node
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          Share offers a CephFS claim of its namespace over SMB or NFS, under the Share's name. Deleting a Share disconnects its clients, and does
          not delete the claim.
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
            description: ShareSpec specifies a claim, and who may use it.
            properties:
              claimName:
                description: ClaimName names a CephFS claim of this namespace with
                  the access mode ReadWriteMany. Pods can use it at the same time.
                maxLength: 253
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                type: string
                x-kubernetes-validations:
                - message: 'cannot be changed: create another Share'
                  rule: self == oldSelf
              nfs:
                description: ShareNFS names the clients of a share. NFS has no passwords
                  and no encryption.
                properties:
                  allow:
                    description: |-
                      Allow lists the networks or addresses that may mount the share, such as 192.168.1.0/24. With a load balancer, a network does not
                      include the addresses and podCIDRs of the nodes.
                    items:
                      maxLength: 49
                      type: string
                    maxItems: 100
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  allowPods:
                    description: |-
                      AllowPods confirms that the pods of all tenants may mount the share. Without it, a new network that has the addresses of pods is
                      refused, unless the Service has the type ClusterIP.
                    type: boolean
                  noRootSquash:
                    description: NoRootSquash gives the clients' root all rights,
                      instead of those of nobody.
                    type: boolean
                  readOnly:
                    type: boolean
                required:
                - allow
                type: object
              resources:
                description: Resources are the requests and limits of the server's
                  pod. By default, it requests 100m of CPU and 512Mi of memory.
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
              service:
                description: ShareService configures the share's Service, which is
                  in the operator's namespace.
                properties:
                  allocateLoadBalancerNodePorts:
                    description: |-
                      AllocateLoadBalancerNodePorts also opens the share on a port of its node, as the load balancers of some clouds require. That port
                      ignores loadBalancerSourceRanges, and stays open until the Share is deleted.
                    type: boolean
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations configure the load balancer, for example
                      its address.
                    type: object
                  loadBalancerClass:
                    description: LoadBalancerClass selects one of several load balancers.
                      Kubernetes does not allow a change.
                    type: string
                  loadBalancerSourceRanges:
                    description: |-
                      LoadBalancerSourceRanges lists the networks that the load balancer admits. The default is the networks of nfs.allow, and for SMB the
                      private networks.
                    items:
                      type: string
                    maxItems: 100
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  type:
                    description: Type defaults to LoadBalancer. With ClusterIP, only
                      pods and nodes reach the share.
                    enum:
                    - LoadBalancer
                    - ClusterIP
                    type: string
                type: object
                x-kubernetes-validations:
                - message: loadBalancerSourceRanges and loadBalancerClass need the
                    type LoadBalancer
                  rule: self.?type.orValue('LoadBalancer') == 'LoadBalancer' || !has(self.loadBalancerSourceRanges)
                    && !has(self.loadBalancerClass)
              smb:
                description: ShareSMB names the users of a share.
                properties:
                  prepareFiles:
                    description: |-
                      PrepareFiles lets the users in write change all files, whoever has created them. All files and folders, also later ones, get an ACL
                      that lets these users and the file's group read and change them. If the field is not set and the claim is empty when it is
                      shared, only the files that the users can already read get the ACL, so private files stay private.
                    type: boolean
                  read:
                    description: Read lists the users who may only read.
                    items:
                      maxLength: 32
                      pattern: ^[a-z][a-z0-9._-]*$
                      type: string
                    maxItems: 200
                    type: array
                    x-kubernetes-list-type: set
                  timeMachine:
                    description: TimeMachine lets Macs use the share for their backups.
                    type: boolean
                  usersSecret:
                    default: holdfast-share-users
                    description: |-
                      UsersSecret names a Secret of this namespace whose keys are the users' names, and whose values are their passwords. For another name
                      than the default, the operator needs a Role that lets it get the Secret.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                  write:
                    description: Write lists the users who may read and write.
                    items:
                      maxLength: 32
                      pattern: ^[a-z][a-z0-9._-]*$
                      type: string
                    maxItems: 200
                    type: array
                    x-kubernetes-list-type: set
                type: object
                x-kubernetes-validations:
                - message: 'an SMB share has no guests: name its users in write or
                    read'
                  rule: size(self.?write.orValue([])) + size(self.?read.orValue([]))
                    > 0
                - message: 'a user is in both write and read: choose one; write includes
                    reading'
                  rule: '!has(self.write) || !has(self.read) || self.write.all(name,
                    !(name in self.read))'
                - message: timeMachine needs a user in write
                  rule: '!self.?timeMachine.orValue(false) || size(self.?write.orValue([]))
                    > 0'
            required:
            - claimName
            type: object
            x-kubernetes-validations:
            - message: 'choose a protocol: smb, nfs or both'
              rule: has(self.smb) || has(self.nfs)
            - message: 'only one protocol may write, because SMB and NFS do not see
                each other''s locks: set nfs.readOnly, or move the users to smb.read'
              rule: '!has(self.nfs) || self.nfs.?readOnly.orValue(false) || size(self.?smb.?write.orValue([]))
                == 0'
          status:
            default: {}
            description: ShareStatus is the observed state of a share.
            properties:
              address:
                description: Address is the IP address or host name for clients.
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
              nfs:
                description: ShareEndpoint is the state of one protocol of a share.
                properties:
                  clientCount:
                    description: ClientCount is missing if the clients are unknown.
                    type: integer
                  clients:
                    description: Clients lists up to 50 connected clients.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  limits:
                    description: Limits describes what clients cannot do, such as
                      the locks that they do not share with pods, and the alternatives.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  path:
                    description: Path is the source for a client's mount, such as
                      //192.168.1.50/photos or 192.168.1.50:/photos.
                    type: string
                  reason:
                    type: string
                  state:
                    description: State is available, recovering, starting, unavailable
                      or unknown.
                    type: string
                required:
                - state
                type: object
              node:
                description: Node runs the server.
                type: string
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions
                  describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              server:
                description: Server is the name of the share's Service and Deployment
                  in the operator's namespace.
                type: string
              smb:
                description: ShareEndpoint is the state of one protocol of a share.
                properties:
                  clientCount:
                    description: ClientCount is missing if the clients are unknown.
                    type: integer
                  clients:
                    description: Clients lists up to 50 connected clients.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  limits:
                    description: Limits describes what clients cannot do, such as
                      the locks that they do not share with pods, and the alternatives.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  path:
                    description: Path is the source for a client's mount, such as
                      //192.168.1.50/photos or 192.168.1.50:/photos.
                    type: string
                  reason:
                    type: string
                  state:
                    description: State is available, recovering, starting, unavailable
                      or unknown.
                    type: string
                required:
                - state
                type: object
              space:
                description: Space is Available, NearlyFull or Full. It is missing
                  if the claim's free space is unknown.
                type: string
              warnings:
                description: Warnings describes what should be changed, although the
                  share works.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: use at most 40 characters'
          rule: size(self.metadata.name) <= 40
    served: true
    storage: true
    subresources:
      status: {}
