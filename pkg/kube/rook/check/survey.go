package check

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// Cluster is the result of a survey.
type Cluster struct {
	namespace string
	// unread has an obstacle for each part that could not be read. The checks skip these parts, which are nil.
	unread []Obstacle

	resources   []object // of ceph.rook.io, in all namespaces
	classes     []object
	claims      []object // ObjectBucketClaims
	buckets     []ObjectBucket
	deployments []deployment
	services    []service
	nodes       []node
	configMaps  []configMap
	secret      []string // the keys of the monitors' Secret, and its deletionTimestamp
	// certificates has the keys of each Secret that a gateway names.
	certificates map[string][]string

	networkPolicies []networkPolicy
	rookOperators   []deployment // in all namespaces

	operators, ownClusters []object // Holdfast's, in all namespaces
	ownIdentity            []string // the keys of the Secret that the take-over would create
	isOutdated             bool     // the operator's image cannot take a cluster over
	image                  config.Version
	ceph                   *cephState
}

const (
	clusterResource = "cephclusters.ceph.rook.io"
	endpointsName   = "rook-ceph-mon-endpoints"
	overrideName    = "rook-config-override"
	identityName    = "rook-ceph-mon"
)

// The objects that a take-over creates, and that outlive its CephCluster.
const (
	OwnIdentity    = state.ClusterName + "-identity"
	OwnMonitorList = state.ClusterName + "-monitors"
)

// Survey reads the Rook cluster in the client's namespace, or the only one if that is "". It fails only if there is no such cluster.
func Survey(ctx context.Context, client kubectl.Client) (*Cluster, error) {
	var definitions list[object]
	if err := client.Get(ctx, &definitions, "customresourcedefinitions"); err != nil {
		return nil, fmt.Errorf("list the kinds of resources, which needs the permissions of a cluster administrator: %w", err)
	}
	var kinds []string
	for _, d := range definitions.Items {
		kinds = append(kinds, d.Metadata.Name)
	}
	var resources list[object]
	if slices.Contains(kinds, clusterResource) {
		ofRook := slices.DeleteFunc(slices.Clone(kinds), func(kind string) bool { return !strings.HasSuffix(kind, ".ceph.rook.io") })
		if err := client.Get(ctx, &resources, strings.Join(ofRook, ","), "--all-namespaces"); err != nil {
			return nil, fmt.Errorf("list Rook's resources: %w", err)
		}
	}
	var err error
	if client.Namespace, err = findNamespace(resources.Items, client.Namespace); err != nil {
		return nil, err
	}
	s := surveyor{client, kinds, &Cluster{namespace: client.Namespace, resources: resources.Items}}
	s.readKubernetes(ctx)
	s.readCertificates(ctx)
	s.readImage(ctx)
	s.readCeph(ctx)
	return s.Cluster, ctx.Err()
}

func findNamespace(resources []object, given string) (string, error) {
	var found []string
	for _, o := range resources {
		if o.Kind == "CephCluster" {
			found = append(found, o.Metadata.Namespace)
		}
	}
	switch {
	case slices.Contains(found, given):
		return given, nil
	case len(found) == 0:
		return "", fault.New(fault.NotFound, "this Kubernetes cluster has no CephCluster of Rook: check `kubectl config current-context`")
	case given != "" || len(found) > 1:
		return "", fault.New(fault.Invalid, "Rook has CephClusters in these namespaces: %s. Choose one with -n", strings.Join(found, ", "))
	}
	return found[0], nil
}

type list[T any] struct{ Items []T }

type surveyor struct {
	client kubectl.Client
	kinds  []string // of custom resources
	*Cluster
}

func (s surveyor) cannotRead(subject string, err error) {
	s.unread = append(s.unread, Obstacle{Unknown, subject, "it cannot be read: " + err.Error(), "remove the cause, and repeat the check"})
}

// listOf returns nil if the objects cannot be listed.
func listOf[T any](ctx context.Context, s surveyor, resource string, args ...string) []T {
	found := list[T]{Items: []T{}}
	if isCustom := strings.Contains(resource, "."); isCustom && !slices.Contains(s.kinds, resource) {
		return found.Items
	}
	if err := s.client.Get(ctx, &found, append([]string{resource}, args...)...); err != nil {
		s.cannotRead(resource, err)
		return nil
	}
	return found.Items
}

func (s surveyor) readKubernetes(ctx context.Context) {
	s.deployments = listOf[deployment](ctx, s, "deployments", "--selector=rook_cluster")
	s.services = listOf[service](ctx, s, "services")
	s.configMaps = listOf[configMap](ctx, s, "configmaps")
	s.networkPolicies = listOf[networkPolicy](ctx, s, "networkpolicies")
	s.nodes = listOf[node](ctx, s, "nodes")
	s.classes = slices.Concat(listOf[object](ctx, s, "storageclasses"),
		listOf[object](ctx, s, "volumesnapshotclasses.snapshot.storage.k8s.io"))
	s.claims = listOf[object](ctx, s, "objectbucketclaims.objectbucket.io", "--all-namespaces")
	s.ownClusters = listOf[object](ctx, s, "cephclusters.holdfast.io", "--all-namespaces")
	s.operators = listOf[object](ctx, s, "deployments", "--all-namespaces", "--selector=app.kubernetes.io/name=holdfast-operator")
	s.buckets = listOf[ObjectBucket](ctx, s, ObjectBuckets)
	s.rookOperators = listOf[deployment](ctx, s, "deployments", "--all-namespaces", "--selector=operator=rook,storage-backend=ceph")
	var err error
	if s.secret, err = s.client.SecretKeys(ctx, identityName); err != nil {
		s.cannotRead("Secret "+identityName, err)
	}
	if s.ownIdentity, err = s.client.SecretKeys(ctx, OwnIdentity); err != nil {
		s.cannotRead("Secret "+OwnIdentity, err)
	}
}

func (s surveyor) readCertificates(ctx context.Context) {
	s.certificates = map[string][]string{}
	for _, o := range s.own() {
		var r rookResource
		_ = json.Unmarshal(o.raw, &r) // the check reports that
		name := r.Spec.Gateway.SSLCertificateRef
		if name == "" {
			continue
		}
		if keys, err := s.client.SecretKeys(ctx, name); err != nil {
			s.cannotRead("Secret "+name, err)
		} else {
			s.certificates[name] = keys
		}
	}
}

// readImage queries Holdfast's operator for the version of Ceph in its image.
func (s surveyor) readImage(ctx context.Context) {
	i := slices.IndexFunc(s.operators, func(o object) bool { return o.Metadata.Namespace == s.namespace })
	if i < 0 {
		return
	}
	var err error
	inPod := s.client.In("deployment/"+s.operators[i].Metadata.Name, "operator")
	if s.image, err = config.Installed(ctx, inPod); err != nil {
		s.cannotRead("the image of Holdfast's operator", err)
		return
	}
	_, err = inPod.Run(ctx, command.Cmd{Name: "holdfastd", Args: []string{"takeover", "--help"}})
	s.isOutdated = err != nil
}

// readCeph uses the administrator's key in a monitor's pod, so that it needs no toolbox.
func (s surveyor) readCeph(ctx context.Context) {
	addresses := strings.Join(slices.Sorted(maps.Values(s.endpoints())), ",")
	failures := []error{errors.New("no monitor of Rook responds")}
	for _, d := range s.daemons("mon") {
		if d.Status.ReadyReplicas == 0 || addresses == "" {
			continue
		}
		state, err := readCephState(ctx, s.client.In("deployment/"+d.Metadata.Name, "mon"), addresses)
		if err == nil {
			s.ceph = state
			return
		}
		failures = append(failures[:1], err)
	}
	s.cannotRead("Ceph", errors.Join(failures...))
}

// daemons returns the Deployments of one type of daemon.
func (c *Cluster) daemons(kind string) []deployment {
	return slices.DeleteFunc(slices.Clone(c.deployments), func(d deployment) bool { return d.Metadata.Labels["app"] != "rook-ceph-"+kind })
}

func (c *Cluster) daemon(kind, id string) (deployment, bool) {
	for _, d := range c.daemons(kind) {
		if d.daemonID() == id {
			return d, true
		}
	}
	return deployment{}, false
}

func (c *Cluster) configMap(name string) (m configMap) {
	if i := slices.IndexFunc(c.configMaps, func(m configMap) bool { return m.Metadata.Name == name }); i >= 0 {
		m = c.configMaps[i]
	}
	return m
}

// endpoints returns Rook's list of monitors: IP:PORT by ID.
func (c *Cluster) endpoints() map[string]string {
	all := map[string]string{}
	for entry := range strings.SplitSeq(c.configMap(endpointsName).Data["data"], ",") {
		if id, address, found := strings.Cut(entry, "="); found {
			all[id] = address
		}
	}
	return all
}
