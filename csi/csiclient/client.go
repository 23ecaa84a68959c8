// Package csiclient calls the CSI sockets of a single-machine cluster as Kubernetes' sidecars and kubelet do: it creates, publishes, stages
// and mounts volumes, and undoes those steps. It is the only code path for volumes outside Kubernetes. It imports no service and no cgo.
package csiclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/csi/request/parameter"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// Client holds connections to both drivers of the cluster in one data directory.
type Client struct {
	dir     string
	conns   map[storage.Driver]*grpc.ClientConn
	secrets map[string]map[string]string // keyed by csi-sanity's names, such as CreateVolumeSecret
}

// metadataPrefix marks the parameters of a request that are no part of its class.
const metadataPrefix = "csi.storage.k8s.io/"

// files maps each driver to the name used for its files in DIR/csi.
var files = map[storage.Driver]string{storage.RBD: "rbd", storage.CephFS: "cephfs"}

// Drivers lists the two CSI drivers, CephFS and RBD, in the order in which their volumes appear in listings.
var Drivers = []storage.Driver{storage.CephFS, storage.RBD}

// Open reads the secrets under dir, which requires root, and prepares the connections. It returns fault.NotFound if dir has no cluster with
// CSI services.
func Open(dir string) (*Client, error) {
	c := &Client{dir: dir, conns: map[storage.Driver]*grpc.ClientConn{}}
	if err := readYAML(filepath.Join(dir, "csi", "secrets.yaml"), &c.secrets); err != nil {
		if errors.Is(err, os.ErrNotExist) {
			return nil, fault.New(fault.NotFound, "there is no cluster with CSI services in %s: start one with `holdfast up --data-dir %s`",
				dir, shell.Quote(dir))
		}
		return nil, err
	}
	for driver, name := range files {
		socket := filepath.Join(dir, "csi", name+".sock")
		conn, err := grpc.NewClient("unix://"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return nil, fmt.Errorf("connect to %s: %w", socket, err)
		}
		c.conns[driver] = conn
	}
	return c, nil
}

// Close closes the connections.
func (c *Client) Close() {
	for _, conn := range c.conns {
		_ = conn.Close()
	}
}

func readYAML(path string, into any) error {
	data, err := userfile.ReadText(path)
	if err != nil {
		return err
	}
	if err := yaml.Unmarshal(data, into); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

// Admin returns a client of the API for the operations that CSI lacks.
func (c *Client) Admin() *volumeapi.Client { return volumeapi.NewClient(volumeapi.Socket(c.dir)) }

// Secrets returns the secrets for creating volumes. If file is not "", it names a YAML or JSON map whose entries override the default
// secrets.
func (c *Client) Secrets(file string) (map[string]string, error) {
	all := maps.Clone(c.secrets["CreateVolumeSecret"])
	if file == "" {
		return all, nil
	}
	var more map[string]string
	data, err := userfile.ReadText(file)
	if err != nil {
		return nil, fmt.Errorf("read secrets: %w", err)
	}
	if yaml.Unmarshal(data, &more) != nil { // do not report the parse error, which may quote a secret
		return nil, fault.New(fault.Invalid, "read secrets: %s is not a YAML map of names to strings", file)
	}
	if err := checkNewPassphrases(data, more, all[passphraseKey]); err != nil {
		return nil, fmt.Errorf("read secrets: %s: %w", file, err)
	}
	if all == nil {
		all = map[string]string{}
	}
	maps.Copy(all, more)
	return all, nil
}

func (c *Client) controller(d storage.Driver) csi.ControllerClient {
	return csi.NewControllerClient(c.conns[d])
}

func (c *Client) node(d storage.Driver) csi.NodeClient { return csi.NewNodeClient(c.conns[d]) }

// classes maps a status code back to an error class, so that the CLI can distinguish errors.
var classes = map[codes.Code]error{
	codes.NotFound: fault.NotFound, codes.InvalidArgument: fault.Invalid, codes.AlreadyExists: fault.Exists,
	codes.FailedPrecondition: fault.Precondition, codes.ResourceExhausted: fault.Exhausted,
	codes.Unavailable: fault.Unavailable, codes.OutOfRange: fault.Range, codes.PermissionDenied: fault.Denied,
}

// wrapRPCError removes gRPC's wrapping from err and prefixes the operation.
func wrapRPCError(what string, err error) error {
	s, ok := status.FromError(err)
	if err == nil || !ok {
		return err
	}
	text := s.Message()
	if s.Code() == codes.Unavailable && strings.Contains(text, "connection error") {
		text = "the CSI services do not respond; `holdfast status` shows what is running (" + text + ")"
	} else if s.Code() == codes.Unavailable && strings.Contains(text, "error reading from server") {
		text = "the CSI services stopped during the call, so it may or may not have taken effect: check that before you repeat it (" + text + ")"
	}
	if class, known := classes[s.Code()]; known {
		return fault.New(class, "%s: %s", what, text)
	}
	return fmt.Errorf("%s: %s", what, text)
}

// Volume is a volume as the drivers list it.
type Volume struct {
	Name      string            `json:"name"`
	ID        string            `json:"id"`
	Driver    storage.Driver    `json:"driver"`
	Bytes     storage.Bytes     `json:"bytes"`
	Nodes     []string          `json:"nodes,omitempty"` // nodes that the volume is published to
	Abnormal  bool              `json:"abnormal"`
	Condition string            `json:"condition"`
	Mounts    []string          `json:"mounts,omitempty"`         // paths where the volume is mounted on this machine
	Missing   []string          `json:"missing_mounts,omitempty"` // paths where it should be mounted but is not
	Context   map[string]string `json:"context,omitempty"`
	Claim     string            `json:"claim,omitempty"`  // NAMESPACE/NAME of the PersistentVolumeClaim
	Origin    *Origin           `json:"origin,omitempty"` // the volume's source; nil if it was created empty
	// Unmounting is set if an unmount could not detach the volume from this machine.
	Unmounting bool `json:"unmounting,omitempty"`
	// Space is set by CheckMounts if the volume's file system is mounted for writing on this machine.
	Space *storage.Space `json:"space,omitempty"`
}

// Origin is the source of a volume, which may be gone by now.
type Origin struct {
	Kind string `json:"kind"` // "volume" or "snapshot"
	ID   string `json:"id"`
	Name string `json:"name,omitempty"` // empty if the name is unknown
}

func originOf(s *csi.VolumeContentSource) *Origin {
	switch {
	case s.GetSnapshot() != nil:
		return &Origin{Kind: "snapshot", ID: s.GetSnapshot().GetSnapshotId()}
	case s.GetVolume() != nil:
		return &Origin{Kind: "volume", ID: s.GetVolume().GetVolumeId()}
	default:
		return nil
	}
}

// claimOf reads the claim's name from the provisioner's metadata (--extra-create-metadata).
func claimOf(volumeContext map[string]string) string {
	namespace, name := volumeContext["csi.storage.k8s.io/pvc/namespace"], volumeContext["csi.storage.k8s.io/pvc/name"]
	if namespace == "" || name == "" {
		return name
	}
	return namespace + "/" + name
}

// Request describes a volume to create.
type Request struct {
	Name       string
	Driver     storage.Driver
	Bytes      storage.Bytes
	Block      bool
	Filesystem string            // "" (the driver's choice), "xfs" or "ext4"; RBD only
	Parameters map[string]string // these override DIR/csi/<driver>-params.yaml
	// FromSnapshot and FromVolume give the ID of the volume's source; at most one is set. The volume has the source's size unless Bytes is
	// larger.
	FromSnapshot, FromVolume string
	ReadOnly                 bool // create a read-only volume
}

// source returns the volume's source in CSI's form.
func (r *Request) source() *csi.VolumeContentSource {
	switch {
	case r.FromSnapshot != "":
		return &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{
			Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: r.FromSnapshot},
		}}
	case r.FromVolume != "":
		return &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Volume{
			Volume: &csi.VolumeContentSource_VolumeSource{VolumeId: r.FromVolume},
		}}
	default:
		return nil
	}
}

// ForCSI returns the request in CSI's form. Its own parameters override the defaults.
func (r *Request) ForCSI(defaults, secrets map[string]string) *csi.CreateVolumeRequest {
	parameters := map[string]string{}
	maps.Copy(parameters, defaults)
	maps.Copy(parameters, r.Parameters)
	return &csi.CreateVolumeRequest{
		Name: r.Name, Parameters: parameters, Secrets: secrets,
		CapacityRange:       &csi.CapacityRange{RequiredBytes: int64(r.Bytes)},
		VolumeCapabilities:  []*csi.VolumeCapability{capability(r.Driver, r.Block, r.Filesystem, r.ReadOnly)},
		VolumeContentSource: r.source(),
	}
}

// Create creates a volume, or returns the existing one with that name.
func (c *Client) Create(ctx context.Context, r Request) (Volume, error) {
	parameters := map[string]string{}
	if err := readYAML(filepath.Join(c.dir, "csi", files[r.Driver]+"-params.yaml"), &parameters); err != nil {
		return Volume{}, err
	}
	if r.Driver == storage.CephFS && r.source() == nil { // like the root of an RBD volume; a machine has other accounts
		parameters[metadataPrefix+parameter.ClosedRoot] = "true"
	}
	if r.FromVolume != "" {
		if err := c.sync(ctx, r.FromVolume); err != nil {
			return Volume{}, err
		}
	}
	response, err := c.controller(r.Driver).CreateVolume(ctx, r.ForCSI(parameters, c.secrets["CreateVolumeSecret"]))
	if err != nil {
		return Volume{}, wrapRPCError("create volume "+r.Name, err)
	}
	v := response.GetVolume()
	return Volume{
		Name: r.Name, ID: v.GetVolumeId(), Driver: r.Driver, Bytes: storage.Bytes(v.GetCapacityBytes()),
		Condition: "made", Context: v.GetVolumeContext(), Origin: originOf(v.GetContentSource()),
	}, nil
}

func capability(driver storage.Driver, block bool, filesystem string, readOnly bool) *csi.VolumeCapability {
	mode := csi.VolumeCapability_AccessMode_SINGLE_NODE_MULTI_WRITER
	if driver == storage.CephFS {
		mode = csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER
	}
	if readOnly {
		mode = csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY
	}
	c := &csi.VolumeCapability{AccessMode: &csi.VolumeCapability_AccessMode{Mode: mode}}
	if block {
		c.AccessType = &csi.VolumeCapability_Block{Block: &csi.VolumeCapability_BlockVolume{}}
	} else {
		c.AccessType = &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{FsType: filesystem}}
	}
	return c
}

// pageSize is the number of volumes per call.
const pageSize = 500

// List lists the volumes of both drivers.
func (c *Client) List(ctx context.Context) ([]Volume, error) {
	table, err := readMountTable()
	if err != nil {
		return nil, err
	}
	var list []Volume
	for _, driver := range Drivers {
		token := ""
		for {
			response, err := c.controller(driver).ListVolumes(ctx, &csi.ListVolumesRequest{MaxEntries: pageSize, StartingToken: token})
			if err != nil {
				return nil, wrapRPCError("list volumes", err)
			}
			for _, e := range response.GetEntries() {
				list = append(list, c.volume(table, driver, e.GetVolume(), e.GetStatus().GetPublishedNodeIds(), e.GetStatus().GetVolumeCondition()))
			}
			if token = response.GetNextToken(); token == "" {
				break
			}
		}
	}
	return list, nil
}

func (c *Client) volume(table mountTable, driver storage.Driver, v *csi.Volume, nodes []string, condition *csi.VolumeCondition) Volume {
	found := Volume{
		Name: v.GetVolumeContext()["name"], ID: v.GetVolumeId(), Driver: driver, Bytes: storage.Bytes(v.GetCapacityBytes()),
		Nodes: nodes, Abnormal: condition.GetAbnormal(), Condition: condition.GetMessage(),
		Context: v.GetVolumeContext(), Claim: claimOf(v.GetVolumeContext()), Origin: originOf(v.GetContentSource()),
	}
	m := c.mounts(found.ID)
	found.Mounts, found.Missing = table.split(m, c.staging(found.ID))
	found.Unmounting = m.isUnmounting()
	if len(found.Missing) > 0 && !found.Abnormal {
		found.Abnormal, found.Condition = true, notMounted(found.Missing)
	}
	return found
}

// Delete removes a volume that is not mounted anywhere.
func (c *Client) Delete(ctx context.Context, v Volume) error {
	_, err := c.controller(v.Driver).DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: v.ID, Secrets: c.secrets["DeleteVolumeSecret"]})
	return wrapRPCError("delete volume "+v.Name, err)
}

// CheckNewSize returns fault.Invalid for a size that is smaller than the volume.
func (v Volume) CheckNewSize(size storage.Bytes) error {
	if size < v.Bytes {
		return fault.New(fault.Invalid, "volume %s is already %s, and volumes cannot shrink: give a larger size", v.Name, v.Bytes)
	}
	return nil
}

// Expand grows a volume, and its file system if it is mounted here. It returns the new size.
func (c *Client) Expand(ctx context.Context, v Volume, size storage.Bytes) (storage.Bytes, error) {
	capacity := &csi.CapacityRange{RequiredBytes: int64(size)}
	response, err := c.controller(v.Driver).ControllerExpandVolume(ctx, &csi.ControllerExpandVolumeRequest{
		VolumeId: v.ID, CapacityRange: capacity, Secrets: c.secrets["ControllerExpandVolumeSecret"],
	})
	if err != nil {
		return 0, wrapRPCError("expand volume "+v.Name, err)
	}
	m := c.mounts(v.ID)
	present, err := c.mountedTargets(v.ID)
	if err != nil {
		return 0, err
	}
	if response.GetNodeExpansionRequired() && len(present) > 0 {
		_, err := c.node(v.Driver).NodeExpandVolume(ctx, &csi.NodeExpandVolumeRequest{
			VolumeId: v.ID, VolumePath: present[0], StagingTargetPath: c.staging(v.ID), CapacityRange: capacity,
			VolumeCapability: capability(v.Driver, m.Block, "", false),
		})
		if err != nil {
			return 0, wrapRPCError("grow the file system of volume "+v.Name, err)
		}
	}
	return storage.Bytes(response.GetCapacityBytes()), nil
}
