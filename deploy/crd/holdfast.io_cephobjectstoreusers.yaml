---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
  name: cephobjectstoreusers.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: CephObjectStoreUser
    listKind: CephObjectStoreUserList
    plural: cephobjectstoreusers
    singular: cephobjectstoreuser
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.store
      name: Store
      type: string
    - jsonPath: .status.secretName
      name: Secret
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
        description: CephObjectStoreUser is a user of an object store, whose key is
          in a Secret.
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
            description: CephObjectStoreUserSpec is the desired state of an S3 user.
            properties:
              capabilities:
                additionalProperties:
                  description: Capability is the access that a user has to one part
                    of the admin API.
                  maxLength: 20
                  type: string
                  x-kubernetes-validations:
                  - message: 'spec.capabilities: want ''*'', read, write or ''read,
                      write'''
                    rule: self in ['*', 'read', 'write', 'read, write']
                description: 'Capabilities grant access to the gateway''s admin API,
                  by type: "buckets: read". S3 access needs none.'
                maxProperties: 20
                type: object
                x-kubernetes-validations:
                - message: 'spec.capabilities: want users, buckets, metadata, usage,
                    zone, roles, info, user-policy, ratelimit, amz-cache, bilog, mdlog,
                    datalog or oidc-provider'
                  rule: self.all(k, k in ['user', 'users', 'bucket', 'buckets', 'metadata',
                    'usage', 'zone', 'roles', 'info', 'user-policy', 'ratelimit',
                    'amz-cache', 'bilog', 'mdlog', 'datalog', 'oidc-provider'])
                - message: 'spec.capabilities: user is an alias of users, and bucket
                    is an alias of buckets: set only one of each pair'
                  rule: '!(''user'' in self && ''users'' in self) && !(''bucket''
                    in self && ''buckets'' in self)'
              clusterNamespace:
                maxLength: 253
                type: string
                x-kubernetes-validations:
                - message: 'spec.clusterNamespace: a user must be in the namespace
                    of its store: leave it out'
                  rule: self == ''
              displayName:
                maxLength: 253
                type: string
              keys:
                description: Keys supplies the user's keys instead of a generated
                  one. All other keys of the user are revoked.
                items:
                  description: UserKeySpec selects the Secret entries that contain
                    the access key and the secret key.
                  properties:
                    accessKeyRef:
                      description: SecretKeySelector selects a key of a Secret.
                      properties:
                        key:
                          description: The key of the secret to select from.  Must
                            be a valid secret key.
                          type: string
                        name:
                          default: ""
                          description: |-
                            Name of the referent.
                            This field is effectively required, but due to backwards compatibility is
                            allowed to be empty. Instances of this type with an empty value here are
                            almost certainly wrong.
                            More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names
                          type: string
                        optional:
                          description: Specify whether the Secret or its key must
                            be defined
                          type: boolean
                      required:
                      - key
                      type: object
                      x-kubernetes-map-type: atomic
                    secretKeyRef:
                      description: SecretKeySelector selects a key of a Secret.
                      properties:
                        key:
                          description: The key of the secret to select from.  Must
                            be a valid secret key.
                          type: string
                        name:
                          default: ""
                          description: |-
                            Name of the referent.
                            This field is effectively required, but due to backwards compatibility is
                            allowed to be empty. Instances of this type with an empty value here are
                            almost certainly wrong.
                            More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names
                          type: string
                        optional:
                          description: Specify whether the Secret or its key must
                            be defined
                          type: boolean
                      required:
                      - key
                      type: object
                      x-kubernetes-map-type: atomic
                  required:
                  - accessKeyRef
                  - secretKeyRef
                  type: object
                maxItems: 10
                type: array
              quotas:
                description: UserQuotaSpec limits a user's total usage across all
                  buckets.
                properties:
                  maxBuckets:
                    description: MaxBuckets defaults to 1000.
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.quotas.maxBuckets: want 1 or more'
                      rule: self >= 1
                  maxObjects:
                    format: int64
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.quotas.maxObjects: want 0 (no limit) or more'
                      rule: self >= 0
                  maxSize:
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.quotas.maxSize: want a size such as 10Gi or 500GB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                type: object
              store:
                description: Store is the CephObjectStore that the user belongs to.
                maxLength: 253
                type: string
                x-kubernetes-validations:
                - message: 'spec.store: want the name of a CephObjectStore'
                  rule: self != ''
                - message: 'spec.store: cannot be changed: create another CephObjectStoreUser
                    for the other store'
                  rule: self == oldSelf
            required:
            - store
            type: object
          status:
            default: {}
            description: CephObjectStoreUserStatus is the observed state of an S3
              user.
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
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions
                  describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              secretName:
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: holdfast-admin and claim.* are reserved for Holdfast''s
            own users: choose another name'
          rule: self.metadata.name != 'holdfast-admin' && !self.metadata.name.startsWith('claim.')
    served: true
    storage: true
    subresources:
      status: {}
