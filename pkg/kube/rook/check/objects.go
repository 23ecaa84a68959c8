package check

import (
	"encoding/json"
	"slices"
)

// object is a Kubernetes object whose spec and status are decoded when their kind is known.
type object struct {
	Kind     string
	Metadata metadata
	raw      json.RawMessage
}

type metadata struct {
	Name, Namespace   string
	Generation        int64
	DeletionTimestamp string
	Labels            map[string]string
}

func (o *object) UnmarshalJSON(data []byte) error {
	type fields object // without this method
	o.raw = slices.Clone(data)
	return json.Unmarshal(data, (*fields)(o))
}

func (o object) String() string { return o.Kind + " " + o.Metadata.Name }

// rookResource has the fields of Rook's resources that the conversion does not judge. Most belong to one kind.
type rookResource struct {
	Spec struct {
		CleanupPolicy    struct{ Confirmation string }
		Security         struct{ Cephx json.RawMessage }
		LogCollector     struct{ Enabled bool }
		Gateway          struct{ SSLCertificateRef string }
		AdditionalConfig map[string]string // of an ObjectBucketClaim
		Network          struct {
			Provider    string
			HostNetwork bool
		}

		poolLayout
		MetadataPool, DataPool poolLayout
		DataPools              []poolLayout
	}
	Status struct {
		Phase              string
		ObservedGeneration int64
		Cephx              json.RawMessage
	}
}

func (r rookResource) onHostNetwork() bool {
	return r.Spec.Network.Provider == "host" || r.Spec.Network.HostNetwork
}

type poolLayout struct {
	Name       string
	Replicated struct{ Size int }
}

// keyGeneration is a request for new keys in a spec, or the keys' state in a status.
type keyGeneration struct {
	KeyRotationPolicy string
	KeyGeneration     int
}

type deployment struct {
	Metadata metadata
	Spec     struct {
		Template struct {
			Metadata metadata
			Spec     pod
		}
	}
	Status struct{ ReadyReplicas int }
}

type pod struct {
	ServiceAccountName string
	HostNetwork        bool
	NodeSelector       map[string]string
	Containers         []container
	Volumes            []volume
}

type container struct {
	Name string
	Env  []struct{ Name, Value string }
}

type volume struct {
	Name                  string
	HostPath              *struct{ Path string }
	PersistentVolumeClaim *struct{}
}

func (d deployment) String() string { return "Deployment " + d.Metadata.Name }
func (d deployment) pod() pod       { return d.Spec.Template.Spec }

// daemonID returns Ceph's name of the daemon, without its type. For a gateway, it is the name of the store.
func (d deployment) daemonID() string { return d.Metadata.Labels["ceph_daemon_id"] }

// variable returns an environment variable of the daemon's container.
func (d deployment) variable(name string) string {
	for _, c := range d.pod().Containers {
		for _, v := range c.Env {
			if v.Name == name && "rook-ceph-"+c.Name == d.Metadata.Labels["app"] {
				return v.Value
			}
		}
	}
	return ""
}

func (d deployment) usesClaim() bool {
	return slices.ContainsFunc(d.pod().Volumes, func(v volume) bool { return v.PersistentVolumeClaim != nil })
}

type service struct {
	Metadata metadata
	Spec     struct {
		ClusterIP string
		Selector  map[string]string
		Ports     []struct{ TargetPort any }
	}
}

type configMap struct {
	Metadata metadata
	Data     map[string]string
}

type node struct {
	Metadata metadata
	Spec     struct{ Unschedulable bool }
	Status   struct{ Conditions []condition }
}

type condition struct{ Type, Status string }

// hostnameLabel is the label by which Rook names nodes, and binds pods to them.
const hostnameLabel = "kubernetes.io/hostname"
