package v1alpha1

// PoolSpec is the desired state of a pool. If it sets no redundancy, the number of copies follows the available disks and hosts.
//
// +kubebuilder:validation:XValidation:rule="!has(self.replicated) || !has(self.erasureCoded)",message="erasureCoded: cannot be combined with replicated: set only one of them"
// +kubebuilder:validation:XValidation:rule="!has(self.policy) || !has(self.policy.failures) || !has(self.replicated) && !has(self.erasureCoded)",message="policy.failures: replicated.size or erasureCoded already determines how many failures the pool survives: remove one of the fields"
// +kubebuilder:validation:XValidation:rule="!has(self.policy) || !has(self.policy.failure_domain) || !has(self.failureDomain)",message="policy.failure_domain: cannot be combined with failureDomain: set only one of them"
// +kubebuilder:validation:XValidation:rule="!has(self.policy) || !has(self.policy.device_class) || !has(self.deviceClass)",message="policy.device_class: cannot be combined with deviceClass: set only one of them"
// +kubebuilder:validation:XValidation:rule="!has(self.replicated) || !has(self.replicated.replicasPerFailureDomain) || self.replicated.replicasPerFailureDomain <= 1 || has(self.failureDomain) && self.failureDomain != 'osd' && self.failureDomain != (has(self.replicated.subFailureDomain) && self.replicated.subFailureDomain.size() > 0 ? self.replicated.subFailureDomain : 'host')",message="replicated.replicasPerFailureDomain: needs a failureDomain that is wider than subFailureDomain, whose default is host"
type PoolSpec struct {
	// FailureDomain is the CRUSH bucket type across which copies are spread: host, osd, or another type. If there are too few buckets of
	// that type, a new pool is not created until there are enough. If the field is omitted, the failure_domain of a policy applies in the
	// same way. If no policy sets one either, a new pool uses host if there are enough hosts, and otherwise osd.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=60
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9_.-]+$')",message="failureDomain: want osd, host, rack or another type of the CRUSH map"
	FailureDomain string `json:"failureDomain,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=60
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9_.-]+$')",message="deviceClass: want hdd, ssd, nvme or another class of the CRUSH map"
	DeviceClass string `json:"deviceClass,omitempty"`
	// +optional
	Replicated *ReplicatedSpec `json:"replicated,omitempty"`
	// +optional
	ErasureCoded *ErasureCodedSpec `json:"erasureCoded,omitempty"`
	// Parameters sets Ceph's compression options for the pool, and the flags nodelete and nosizechange. A flag that is not listed stays as
	// it is. pg_num_min, pg_num_max and target_size_ratio are inputs for planning the number of PGs.
	//
	// +optional
	// +kubebuilder:validation:MaxProperties=20
	// +kubebuilder:validation:XValidation:rule="!('pg_num' in self) && !('pgp_num' in self) && !('pg_autoscale_mode' in self) && !('bulk' in self) && !('target_size_bytes' in self)",message="parameters.pg_num, pg_autoscale_mode and other PG settings: Holdfast computes the number of PGs from policy.bytes and the existing OSDs: leave them out, or set pg_num_min and pg_num_max"
	// +kubebuilder:validation:XValidation:rule="['pg_num_min', 'pg_num_max'].all(k, !(k in self) || self[k].matches('^[0-9]{1,5}$'))",message="parameters.pg_num_min, pg_num_max: want a number of PGs"
	// +kubebuilder:validation:XValidation:rule="!('target_size_ratio' in self) || self['target_size_ratio'].matches('^(0|0?[.][0-9]+|1([.]0+)?)$')",message="parameters.target_size_ratio: want a share of the capacity from 0 to 1, such as 0.25"
	// +kubebuilder:validation:XValidation:rule="!('size' in self) && !('min_size' in self)",message="parameters.size, min_size: set replicated.size"
	// +kubebuilder:validation:XValidation:rule="!('crush_rule' in self)",message="parameters.crush_rule: set failureDomain and deviceClass"
	// +kubebuilder:validation:XValidation:rule="self.all(k, k in ['compression_mode', 'compression_algorithm', 'compression_required_ratio', 'compression_min_blob_size', 'compression_max_blob_size', 'nodelete', 'nosizechange', 'pg_num', 'pgp_num', 'pg_num_min', 'pg_num_max', 'pg_autoscale_mode', 'bulk', 'target_size_ratio', 'target_size_bytes', 'size', 'min_size', 'crush_rule'])",message="parameters: can set compression_mode, compression_algorithm, compression_required_ratio, compression_min_blob_size, compression_max_blob_size, nodelete, nosizechange, pg_num_min, pg_num_max and target_size_ratio, and nothing else: remove any other key"
	// +kubebuilder:validation:XValidation:rule="['nodelete', 'nosizechange'].all(k, !(k in self) || self[k] in ['true', 'false', '1', '0'])",message="parameters.nodelete, nosizechange: want true or false"
	// +kubebuilder:validation:XValidation:rule="!('compression_mode' in self) || self['compression_mode'] in ['none', 'passive', 'aggressive', 'force']",message="parameters.compression_mode: want none, passive, aggressive or force"
	// +kubebuilder:validation:XValidation:rule="['compression_min_blob_size', 'compression_max_blob_size'].all(k, !(k in self) || self[k].matches('^[1-9][0-9]*$'))",message="parameters.compression_min_blob_size, compression_max_blob_size: want a number of bytes"
	// +kubebuilder:validation:XValidation:rule="!('compression_required_ratio' in self) || self['compression_required_ratio'].matches('^(0[.][0-9]+|1([.]0+)?)$')",message="parameters.compression_required_ratio: want a ratio from 0 to 1, such as 0.875"
	// +kubebuilder:validation:XValidation:rule="!('compression_algorithm' in self) || self['compression_algorithm'] in ['lz4', 'snappy', 'zlib', 'zstd']",message="parameters.compression_algorithm: want lz4, snappy, zlib or zstd"
	Parameters map[string]Parameter `json:"parameters,omitempty"`
	// +optional
	Quotas *QuotaSpec `json:"quotas,omitempty"`
	// +optional
	Policy *PolicySpec `json:"policy,omitempty"`

	RefusedOfPool `json:",inline"`
}

// Parameter is the value of a pool option.
//
// +kubebuilder:validation:MaxLength=30
type Parameter string

// ReplicatedSpec sets the number of copies.
//
// +kubebuilder:validation:XValidation:rule="self.size != 1 || has(self.requireSafeReplicaSize) && !self.requireSafeReplicaSize",message="replicated.size: with 1 copy a disk failure loses data: want 2 or more, or also set requireSafeReplicaSize: false"
// +kubebuilder:validation:XValidation:rule="!has(self.replicasPerFailureDomain) || self.replicasPerFailureDomain <= 1 || self.size > self.replicasPerFailureDomain && self.size % self.replicasPerFailureDomain == 0",message="replicated.replicasPerFailureDomain: size must be a larger multiple of this number"
// +kubebuilder:validation:XValidation:rule="!has(self.subFailureDomain) || self.subFailureDomain.size() == 0 || has(self.replicasPerFailureDomain) && self.replicasPerFailureDomain > 1",message="replicated.subFailureDomain: needs a replicasPerFailureDomain of at least 2"
type ReplicatedSpec struct {
	// +kubebuilder:validation:XValidation:rule="self >= 1 && self <= 10",message="replicated.size: want 1 to 10 copies"
	Size int `json:"size"`
	// +optional
	RequireSafeReplicaSize *bool `json:"requireSafeReplicaSize,omitempty"`

	RefusedOfReplicated `json:",inline"`
}

// ErasureCodedSpec configures an erasure code. The data stays readable as long as any DataChunks chunks are available.
type ErasureCodedSpec struct {
	// +kubebuilder:validation:XValidation:rule="self >= 2 && self <= 16",message="erasureCoded.dataChunks: want 2 to 16"
	DataChunks int `json:"dataChunks"`
	// +kubebuilder:validation:XValidation:rule="self >= 1 && self <= 4",message="erasureCoded.codingChunks: want 1 to 4, the number of disks or hosts that may fail"
	CodingChunks int `json:"codingChunks"`
	// +optional
	// +kubebuilder:validation:MaxLength=60
	// +kubebuilder:validation:XValidation:rule="self == ''",message="erasureCoded.algorithm: Holdfast always uses Ceph's default algorithm: leave it out"
	Algorithm string `json:"algorithm,omitempty"`
}

// QuotaSpec limits the size of a pool.
type QuotaSpec struct {
	// +optional
	// +kubebuilder:validation:MaxLength=30
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')",message="quotas.maxSize: want a size such as 10Gi or 500GB"
	MaxSize string `json:"maxSize,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self >= 0",message="quotas.maxObjects: want 0 (no limit) or more"
	MaxObjects int64 `json:"maxObjects,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == 0",message="quotas.maxBytes: set quotas.maxSize"
	MaxBytes int64 `json:"maxBytes,omitempty"`
}

// PolicySpec is a policy as in `holdfast policy`. It describes the purpose of a pool, from which the operator derives its settings.
type PolicySpec struct {
	// +optional
	// +kubebuilder:validation:MaxLength=30
	// +kubebuilder:validation:XValidation:rule="self in ['rbd', 'cephfs', 'search', 'backup']",message="policy.profile: want rbd, cephfs, search or backup"
	Profile string `json:"profile,omitempty"`
	// Bytes is the expected amount of data, before replication.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=30
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')",message="policy.bytes: want a size such as 30TB"
	Bytes string `json:"bytes,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self >= 0",message="policy.objects: want a number of objects"
	Objects int64 `json:"objects,omitempty"`
	// Failures is the number of simultaneous failures that the pool must survive.
	//
	// +optional
	// +kubebuilder:validation:XValidation:rule="self >= 1 && self <= 4",message="policy.failures: a pool can survive 1 to 4 failures"
	Failures int `json:"failures,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=60
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9_.-]+$')",message="policy.failure_domain: want osd, host, rack or another type of the CRUSH map"
	FailureDomain string `json:"failure_domain,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=60
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9_.-]+$')",message="policy.device_class: want hdd, ssd, nvme or another class of the CRUSH map"
	DeviceClass string `json:"device_class,omitempty"`
	// PGBytes is the maximum size of a PG.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=30
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')",message="policy.pg_bytes: want a size such as 50GB"
	PGBytes string `json:"pg_bytes,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self >= 1 && self <= 1000",message="policy.pgs_per_osd: want 1 to 1000"
	PGsPerOSD int `json:"pgs_per_osd,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=30
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')",message="policy.osd_memory: want a size such as 4GiB"
	OSDMemory string `json:"osd_memory,omitempty"`
}

// PoolStatus is the observed state of a pool, and the plan that would bring it to the desired state.
type PoolStatus struct {
	Name string `json:"name"`
	// +optional
	Type string `json:"type,omitempty"`
	// +optional
	Size int `json:"size,omitempty"`
	// +optional
	MinSize int `json:"minSize,omitempty"`
	// +optional
	PGs int `json:"pgs,omitempty"`
	// +optional
	FailureDomain string `json:"failureDomain,omitempty"`
	// +optional
	DeviceClass string `json:"deviceClass,omitempty"`
	// AutomaticCopies is true if new disks give the pool more copies without an approval, because its spec leaves them to the operator.
	//
	// +optional
	AutomaticCopies bool `json:"automaticCopies,omitempty"`
	// ObservedGeneration is the object's generation when the pool last matched it or a plan was created for it.
	//
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Reasons explain the pool's settings.
	//
	// +optional
	Reasons []string `json:"reasons,omitempty"`
	// +optional
	Plan *PlanStatus `json:"plan,omitempty"`
}

// PlanStatus is a change that waits for approval.
type PlanStatus struct {
	What string `json:"what"`
	// Copies is the amount of data that Ceph must copy to make the change.
	Copies string `json:"copies"`
	// Token is the value of the annotation holdfast.io/approve that approves the change.
	Token string `json:"token"`
	// Size is the pool's number of copies or shards after the change.
	//
	// +optional
	Size int `json:"size,omitempty"`
	// +optional
	Reasons []string `json:"reasons,omitempty"`
}

// Approve is the annotation that approves plans. Its value is a comma-separated list of their tokens.
const Approve = "holdfast.io/approve"
