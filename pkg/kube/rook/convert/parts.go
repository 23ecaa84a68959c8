package convert

import "github.com/holdfast-storage/holdfast/pkg/placement"

// conversion is one call of Convert. Each of its parts uses only those that are its fields.
type conversion struct {
	*input

	checker          checker
	reader           reader
	publisher        publisher
	poolConverter    *poolConverter
	clusterConverter clusterConverter
}

func newConversion(in *input) *conversion {
	checker, placer := checker{in}, podPlacer{in}
	reader, disks := reader{in, checker}, diskConverter{in, placer}
	pools := &poolConverter{input: in, checker: checker, podPlacer: placer, diskConverter: disks}
	return &conversion{in, checker, reader, publisher{in, checker}, pools, clusterConverter{in, reader, placer, disks, pools}}
}

// checker validates a result against the schemas of Holdfast's resources.
type checker struct{ *input }

// podPlacer converts affinities and tolerations.
type podPlacer struct{ *input }

// reader extracts Rook's objects from manifests, Helm values and GitOps releases.
type reader struct {
	*input

	checker checker
}

// publisher converts the Ingresses and routes of object stores.
type publisher struct {
	*input

	checker checker
}

// diskConverter converts the selection of disks and claims.
type diskConverter struct {
	*input

	podPlacer podPlacer
}

// poolConverter converts block pools, file systems and object stores.
type poolConverter struct {
	*input

	checker       checker
	podPlacer     podPlacer
	diskConverter diskConverter
	ratioPools    []*node            // the pools that have a target_size_ratio
	defaultSizes  []placement.Copies // the sizes of the replicated pools that have no min_size of their own
}

// clusterConverter converts the CephCluster and Ceph's settings.
type clusterConverter struct {
	*input

	reader        reader
	podPlacer     podPlacer
	diskConverter diskConverter
	poolConverter *poolConverter
}
