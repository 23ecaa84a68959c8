---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
  name: cephclients.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: CephClient
    listKind: CephClientList
    plural: cephclients
    singular: cephclient
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.secretName
      name: Secret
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
        description: CephClient is a Ceph user, whose key is in a Secret.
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
            description: CephClientSpec is the desired state of a Ceph user.
            properties:
              caps:
                additionalProperties:
                  type: string
                description: 'Caps are the user''s capabilities, by the kind of daemon:
                  "mon: profile rbd".'
                maxProperties: 20
                type: object
                x-kubernetes-validations:
                - message: 'spec.caps: want capabilities for mon, osd, mgr or mds'
                  rule: self.all(k, k in ['mon', 'osd', 'mgr', 'mds'])
                - message: 'spec.caps.mon: is missing, so the user could not connect:
                    set it to ''allow r'' or ''profile rbd'''
                  rule: '''mon'' in self'
                - message: 'spec.caps: a capability is empty: leave it out'
                  rule: self.all(k, self[k] != '')
              secretName:
                description: SecretName is the Secret that receives the key. The default
                  is ceph-client-NAME.
                maxLength: 253
                type: string
                x-kubernetes-validations:
                - message: 'spec.secretName: want the name of a Secret: lowercase
                    letters, digits, ''-'' or ''.'''
                  rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
            required:
            - caps
            type: object
          status:
            default: {}
            description: CephClientStatus is the observed state of a Ceph user.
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
        - message: 'metadata.name: admin, hf-, bootstrap- and crash are reserved for
            Ceph''s and Holdfast''s own users: choose another name'
          rule: self.metadata.name != 'admin' && !self.metadata.name.startsWith('hf-')
            && !self.metadata.name.startsWith('bootstrap-') && !self.metadata.name.startsWith('crash')
    served: true
    storage: true
    subresources:
      status: {}
