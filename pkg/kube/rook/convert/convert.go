// Package convert converts the configuration of a Rook cluster to Holdfast's manifests or chart values.
//
// Inputs become trees whose nodes record their source positions (parse.go). Chart values are collected (sources.go, releases.go) and
// expanded to the objects that Rook's chart would create (chart.go). Each object is then rewritten, and checked against Holdfast's CRD
// (schema.go), which decides which fields exist and gives the reasons for refusals.
//
// Invariants: the output selects no disk that the input did not select, and no field with a value is lost without a note. The package
// reads no files, and must not import Kubernetes' libraries, because the CLI links it.
package convert

import (
	"fmt"
	"slices"
	"strings"

	"github.com/google/cel-go/cel"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// File is one input: YAML or JSON, with any number of documents.
type File struct {
	Name string
	Data []byte
}

// Options control a conversion.
type Options struct {
	Namespace string // the namespace of Holdfast's operator
	// ClassPrefix is put before the names of classes, so that they can coexist with Rook's. If it is set, no class is marked as the default.
	ClassPrefix string
	Values      bool // return values for the chart holdfast-cluster instead of objects
	// InPlace is set if Holdfast takes over Rook's own daemons and pools, instead of creating a second cluster.
	InPlace bool
	// NodeNames has the name of each Node by its label kubernetes.io/hostname. It is nil if the nodes are unknown.
	NodeNames map[string]string
}

// Result is the outcome of a conversion. If any note is a refusal, the result has neither objects nor values.
type Result struct {
	Converted bool   `json:"converted"`
	Objects   []any  `json:"objects,omitempty"`
	Values    any    `json:"values,omitempty"`
	Report    []Note `json:"report"`
}

// Count returns the number of notes with the given action.
func (r Result) Count(action Action) int {
	return len(slices.DeleteFunc(slices.Clone(r.Report), func(n Note) bool { return n.Action != action }))
}

// Converter holds the schemas. It is not safe for concurrent use.
type Converter struct {
	schemas map[string]*schema
	cel     *cel.Env
	classes map[string]exampleClass
}

// New returns a Converter.
func New() (*Converter, error) {
	var c Converter
	var err error
	if c.schemas, err = loadSchemas(); err != nil {
		return nil, err
	}
	if c.classes, err = loadExampleClasses(); err != nil {
		return nil, err
	}
	if c.cel, err = cel.NewEnv(); err != nil {
		return nil, fmt.Errorf("prepare the CRDs' rules: %w", err)
	}
	return &c, nil
}

// object is a Rook object. The conversion rewrites it in place into a Holdfast object.
type object struct {
	kind     string
	source   *node // the document or the entry in the values, for notes
	metadata *node
	// body holds the object's spec. For a class it holds all fields other than metadata, and for an Ingress it holds the chart's values.
	body *node
	// driver is "rbd", "cephfs" or "bucket" for a class.
	driver string
	// ingress and route publish a CephCluster's web page, or a CephObjectStore. They have the form of the charts' values.
	ingress, route *node
}

func (o *object) name() string { return o.metadata.get("name").str() }

// input has the objects of one call of Convert, the report, and what one part of the conversion finds out for another.
type input struct {
	*Converter
	Options
	report

	objects        []*object
	byName         map[[2]string]*object // see find
	home           string                // the namespace of the Rook cluster; "" if the input does not name it
	configOverride *node                 // the text of a ceph.conf
	toolbox        bool
	monitoring     *node             // the "monitoring" values for Holdfast's chart
	mountOptions   map[string]*node  // parameters for all CephFS classes
	groups         map[string]*node  // the specs of subvolume groups, by Rook's clusterID
	pools          map[string]string // the kind of object that defines a pool, by the pool's name in Ceph
	nvmePool       *node             // a deviceClass field with the value nvme
	osdDomain      *node             // a failureDomain field with the value osd
}

// warnBeside warns of something that matters only for a second cluster beside Rook's.
func (c *input) warnBeside(n *node, format string, args ...any) {
	if !c.InPlace {
		c.warn(n, format, args...)
	}
}

// isLabel reports whether a name is a DNS label.
func isLabel(name string) bool {
	return objectName.MatchString(name) && !strings.Contains(name, ".") && len(name) <= 63
}

// Convert converts the files together. The error is fault.Invalid if a file is not YAML, or if no file has anything to convert.
func (v *Converter) Convert(files []File, options Options) (Result, error) {
	if !isLabel(options.Namespace) {
		return Result{}, fault.New(fault.Invalid, "%q is not a namespace: use lowercase letters, digits and '-'", options.Namespace)
	}
	if !isLabel(options.ClassPrefix + "x") {
		return Result{}, fault.New(fault.Invalid, "%q cannot start a class's name: use lowercase letters, digits and '-'", options.ClassPrefix)
	}
	c := newConversion(&input{Converter: v, Options: options, monitoring: newMap(place{}),
		mountOptions: map[string]*node{}, groups: map[string]*node{}, pools: map[string]string{}})
	var documents []*node
	for _, f := range files {
		found, err := c.parse(f.Data, place{file: f.Name}, func(line int) int { return line })
		if err != nil {
			return Result{}, fmt.Errorf("read %s: %w", f.Name, err)
		}
		documents = append(documents, found...)
	}
	c.reader.collect(documents)
	c.convertObjects()
	result := Result{Report: c.sorted(files)}
	switch {
	case result.Count(Refused) > 0:
		return result, nil
	case len(c.objects) == 0:
		return result, fault.New(fault.Invalid, "the input has nothing to convert: pass Rook's objects, or values of the chart %s", clusterChart)
	case options.Values:
		result.Values = c.values().plain()
	default:
		result.Objects = c.manifests()
	}
	result.Converted = true
	return result, nil
}

// find returns the first object of a kind that has the name, or any name if name is "".
func (c *input) find(kind, name string) *object { return c.byName[[2]string{kind, name}] }

// keep removes objects, and lets find return the others.
func (c *input) keep(isDropped func(*object) bool) {
	c.objects = slices.DeleteFunc(slices.Clone(c.objects), isDropped)
	c.byName = map[[2]string]*object{}
	for _, o := range slices.Backward(c.objects) {
		c.byName[[2]string{o.kind, ""}], c.byName[[2]string{o.kind, o.name()}] = o, o
	}
}

// convertObjects rewrites all objects. Pools come before the cluster, whose disks get the device classes that the pools request. Storage
// and snapshot classes come last.
func (c *conversion) convertObjects() {
	order := append(slices.Clone(kinds), "StorageClass", "VolumeSnapshotClass")
	slices.SortStableFunc(c.objects, func(a, b *object) int { return slices.Index(order, a.kind) - slices.Index(order, b.kind) })
	c.refuseForeignStorage()
	c.keep(func(o *object) bool {
		valid := c.convertMetadata(o)
		return !c.normalize(o.body, c.bodySchema(o)) || !valid || c.poolConverter.isBuiltInPool(o)
	})
	c.keep(c.poolConverter.moveIntoStore)
	for _, o := range c.objects {
		if o.kind == "CephCluster" && o != c.find(o.kind, "") {
			c.refuse(o.source, "the input has more than one CephCluster: convert each cluster separately; "+
				"if this one is a patch, merge it into its base manifest first")
		} else if o != c.find(o.kind, o.name()) {
			c.refuse(o.source, "the input has another %s of this name: remove one; if one is a patch, merge it into the other first", o.kind)
		}
		c.poolConverter.convertStorageObject(o)
	}
	c.poolConverter.normalizeRatios()
	c.clusterConverter.convertCluster(c.find("CephCluster", ""))
	for _, o := range c.objects {
		c.publisher.convertIngress(o)
		c.publisher.convertRoute(o)
		if o.driver != "" {
			c.convertClass(o)
		}
		c.checkObject(o)
	}
	c.clusterConverter.noteMonitoring()
}

func (c *conversion) bodySchema(o *object) *schema {
	if o.driver != "" {
		return c.schemas[o.kind]
	}
	return c.schemas[o.kind].Properties["spec"]
}

func (c *conversion) checkObject(o *object) {
	c.checker.check(o.body, c.bodySchema(o))
	whole := newMap(o.source.at)
	whole.put("metadata", o.metadata)
	for _, r := range c.schemas[o.kind].Rules { // these rules validate the name
		if name := o.metadata.get("name"); !name.hasVariable() && !c.checker.satisfies(whole, &schema{}, r) {
			c.refuse(name, "%s", r.Message)
		}
	}
	warned := false
	newList(o.source.at, o.ingress, o.route, o.body).walk(func(n *node) {
		if !warned && !n.isList() && n.hasVariable() {
			warned = true
			c.warn(n, "the variables in this %s are kept, and their values are not checked", o.kind)
		}
	})
}
