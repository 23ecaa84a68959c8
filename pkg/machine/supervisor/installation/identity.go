package installation

import (
	"context"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"uuid"

	"github.com/holdfast-storage/holdfast/csi/luks"
	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
)

// NewClusterState returns the state of a new cluster. It writes nothing.
func NewClusterState(o Options) (*State, error) { return NewClusterStateBeside(o, 0) }

// NewClusterStateBeside also reserves ports for a number of existing OSDs.
func NewClusterStateBeside(o Options, existing int) (*State, error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	s := &State{Address: o.CephAddr, NodeName: NodeName(), OSDSize: o.OSDSize}
	s.Kind, s.Version, s.FSID = config.IdentityKind, int(clusterversion.Current), uuid.NewV4().String()
	s.CSI, s.Listen, s.Encrypted = *o.CSI, o.Listen, o.EncryptNetwork == nil || *o.EncryptNetwork
	s.chooseAgent(o.Agent)
	count := o.OSDs
	if len(o.Disks) > 0 {
		count = len(o.Disks)
	}
	for id := range count {
		osd := OSDState{ID: id, UUID: uuid.NewV4().String()}
		if len(o.Disks) > 0 {
			osd.Disk, osd.Encrypted, osd.HandedOver = o.Disks[id], o.encrypts(), o.encrypts()
		}
		s.OSDs = append(s.OSDs, osd)
	}
	size := BlockSize(o.Mons, count+existing)
	base, err := ChoosePorts(o.DataDir, o.CephAddr, o.PortBase, size)
	if err != nil {
		return nil, err
	}
	for i := range o.Mons {
		s.Mons = append(s.Mons, MonState{ID: config.MonRef(i).ID, V2: base + 2*i, V1: base + 2*i + 1})
	}
	s.PortLow, s.PortHigh = base+2*o.Mons+1, base+size-1
	if host, port, _ := net.SplitHostPort(o.Listen); port == "0" {
		s.Listen = net.JoinHostPort(host, strconv.Itoa(base+2*o.Mons))
	}
	if err := s.assignCoordinatorPorts(o.Coordinators); err != nil {
		return nil, err
	}
	return s, s.AdjustGateway(o.S3)
}

// quorums lists the supported numbers of monitors and coordinators.
var quorums = []int{1, 3, 5}

func (o *Options) encrypts() bool { return o.Encrypt != nil && *o.Encrypt }

func (o *Options) setDefaults() error {
	if len(o.Disks) > 0 && o.OSDs > 0 {
		return fault.New(fault.Invalid, "--osds and --disk are mutually exclusive: every disk becomes one OSD")
	}
	if o.encrypts() && len(o.Disks) == 0 {
		return fault.New(fault.Invalid, "--encrypt needs a blank disk: add --disk. Without one, create volumes with --parameter encrypted=true")
	}
	if o.encrypts() && o.Agent != nil && !*o.Agent {
		return fault.New(fault.Invalid, "--encrypt needs the agent, which opens the disks after each boot: omit --agent=false")
	}
	set(&o.OSDs, DefaultOSDs)
	set(&o.OSDSize, DefaultOSDSize)
	set(&o.Mons, DefaultMons)
	set(&o.Coordinators, DefaultCoordinators)
	set(&o.CephAddr, DefaultAddress)
	set(&o.Listen, DefaultAddress+":0")
	if o.CSI == nil {
		yes := true
		o.CSI = &yes
	}
	switch {
	case o.OSDs < 1 || o.OSDs > MaxOSDs || len(o.Disks) > MaxOSDs:
		return fault.New(fault.Invalid, "invalid --osds %d: the number of OSDs must be from 1 to %d", max(o.OSDs, len(o.Disks)), MaxOSDs)
	case !slices.Contains(quorums, o.Mons):
		return fault.New(fault.Invalid, "invalid --mons %d: there must be 1, 3 or 5 monitors, because a quorum needs a majority", o.Mons)
	case !slices.Contains(quorums, o.Coordinators):
		return fault.New(fault.Invalid, "invalid --coordinators %d: there must be 1, 3 or 5 coordinators, because a quorum needs a majority",
			o.Coordinators)
	case o.OSDSize < MinOSDSize:
		return fault.New(fault.Invalid, "invalid --osd-size %s: an OSD needs at least %s", o.OSDSize, MinOSDSize)
	case net.ParseIP(o.CephAddr) == nil:
		return fault.New(fault.Invalid, "--ceph-addr %s is not an IP address", o.CephAddr)
	}
	return checkListen(o.Listen)
}

// RunsCSI reports whether the CSI services will run, according to the flag or else to the stored setting.
func (o *Options) RunsCSI() bool {
	if o.CSI != nil {
		return *o.CSI
	}
	stored, err := config.ReadIdentity(o.DataDir)
	return err != nil || stored.CSI
}

func set[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Adjust applies the options of `up` to an existing cluster. It refuses changes to settings that are fixed when the cluster is created.
func (s *State) Adjust(o Options) error {
	mismatch := func(flag string, request, has any) error {
		return fault.New(fault.Precondition,
			"%s %v: the cluster in %s was created with %v, and `holdfast up` cannot change that setting; omit the flag",
			flag, request, o.DataDir, has)
	}
	var disks []string
	files := 0
	for _, osd := range s.OSDs {
		switch {
		case osd.Returned: // naming its disk is optional
			o.Disks = slices.DeleteFunc(slices.Clone(o.Disks), func(disk string) bool { return disk == osd.Disk })
		case osd.Disk != "":
			disks = append(disks, osd.Disk)
		default:
			files++
		}
	}
	switch {
	case o.OSDs != 0 && o.OSDs != files:
		return mismatch("--osds", o.OSDs, files)
	case o.OSDSize != 0 && o.OSDSize != s.OSDSize:
		return mismatch("--osd-size", o.OSDSize, s.OSDSize)
	case o.Mons != 0 && o.Mons != len(s.Mons):
		return mismatch("--mons", o.Mons, len(s.Mons))
	case o.Coordinators != 0 && len(s.Coordinators) > 0 && o.Coordinators != len(s.Coordinators):
		return mismatch("--coordinators", o.Coordinators, len(s.Coordinators))
	case o.Coordinators != 0 && !slices.Contains(quorums, o.Coordinators):
		return fault.New(fault.Invalid, "invalid --coordinators %d: there must be 1, 3 or 5 coordinators, because a quorum needs a majority",
			o.Coordinators)
	case o.EncryptNetwork != nil && *o.EncryptNetwork != s.Encrypted:
		return fmt.Errorf("%w, and see `%s`", mismatch("--encrypt-network", *o.EncryptNetwork, s.Encrypted),
			datadir.Command(o.DataDir, "network", "encrypt", "--help"))
	case o.Encrypt != nil && *o.Encrypt != s.HasEncryptedOSDs():
		return fmt.Errorf("%w, and see `%s`", mismatch("--encrypt", *o.Encrypt, s.HasEncryptedOSDs()),
			datadir.Command(o.DataDir, "osd", "replace", "--help"))
	case len(o.Disks) > 0 && !slices.Equal(o.Disks, disks):
		return fmt.Errorf("%w, and add a disk with `%s`", mismatch("--disk", strings.Join(o.Disks, " "), "disks: "+strings.Join(disks, " ")),
			datadir.Command(o.DataDir, "osd", "prepare", "DISK"))
	}
	if err := s.ChangeListen(o.Listen); err != nil {
		return err
	}
	if o.CSI != nil {
		s.CSI = *o.CSI
	}
	s.chooseAgent(o.Agent)
	if err := s.AdjustGateway(o.S3); err != nil {
		return err
	}
	if o.Stop || s.Member != "" {
		return nil
	}
	set(&o.Coordinators, DefaultCoordinators)
	return s.assignCoordinatorPorts(o.Coordinators)
}

// ChangeListen applies --listen. An empty address keeps the current one, and port 0 chooses a free port.
func (s *State) ChangeListen(address string) error {
	if address == "" || address == s.Listen {
		return nil
	}
	if err := checkListen(address); err != nil {
		return err
	}
	if host, port, _ := net.SplitHostPort(address); port == "0" {
		listener, err := net.Listen("tcp", net.JoinHostPort(host, "0")) //nolint:noctx // the listener is closed at once
		if err != nil {
			return fmt.Errorf("find a port for --listen: %w", err)
		}
		address = listener.Addr().String()
		if err := listener.Close(); err != nil {
			return fmt.Errorf("find a port for --listen: %w", err)
		}
	}
	s.Listen = address
	return nil
}

// CheckStores checks that the disks of a new state are blank and can be encrypted, and that there is space for its files. It returns a note
// for the user.
func (s *State) CheckStores(ctx context.Context, o Options) (note string, err error) {
	identities, err := checkBlankDisks(ctx, o.Disks)
	if err != nil && s.Member == "" {
		err = adviseRescue(ctx, o, err)
	}
	if err != nil {
		return "", err
	}
	if s.HasEncryptedOSDs() && !luks.IsInKernel(ctx, command.System{}) {
		return "", fault.New(fault.Unsupported, "--encrypt needs the kernel's module dm_crypt, which cannot be loaded, so no disk was changed: "+
			"install a kernel that has it, or use --encrypt=false")
	}
	for i, identity := range identities { // every disk is an OSD, in this order
		s.OSDs[i].DiskID = identity
	}
	free, err := filesystem.FreeSpace(o.DataDir)
	if err != nil {
		return "", err
	}
	files := 0
	for _, osd := range s.OSDs {
		if osd.Disk == "" {
			files++
		}
	}
	if note, err = preflight.CheckSpace(o.DataDir, free, files, s.OSDSize); err != nil {
		return "", err
	}
	if files > 0 && s.Member == "" {
		note = strings.TrimSpace(note + "\n" + earlierClusterNote(ctx, o.DataDir))
	}
	return strings.TrimSpace(note + "\n" + loopDeviceNote(o.Disks)), nil
}

var invalidNameChars = regexp.MustCompile(`[^a-zA-Z0-9.-]+`)

// NodeName returns this machine's name in CRUSH and CSI. The cluster keeps it if the host name changes.
func NodeName() string {
	name, err := os.Hostname()
	if err != nil {
		name = ""
	}
	short, _, _ := strings.Cut(name, ".")
	if short = strings.Trim(invalidNameChars.ReplaceAllString(short, "-"), "-."); short == "" {
		return "localhost"
	}
	return strings.ToLower(short)
}

// Store returns the file or disk that an OSD keeps its data on.
func (s *State) Store(dir string, osd OSDState) string {
	if osd.Disk != "" {
		return osd.Disk
	}
	return config.Paths{Dir: dir}.Data(config.OSDRef(osd.ID)) + "/block"
}

// checkListen validates the address.
func checkListen(listen string) error {
	if _, _, err := net.SplitHostPort(listen); err != nil {
		return fault.New(fault.Invalid, "--listen %s is not HOST:PORT", listen)
	}
	return nil
}
