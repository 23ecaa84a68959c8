package steps

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
)

const (
	cephCSIGroup   = ".csi.ceph.io"
	cephCSISecrets = "rook-csi-"
	// cephCSIFinalizer waits for ceph-csi's operator, which may have been uninstalled.
	cephCSIFinalizer = "csi.ceph.com/cleanup"
)

// cephCSI is the installation of ceph-csi in Rook's namespace.
type cephCSI struct {
	namespace string
	resources []item
	// drivers has the names of the CSI drivers. The names of their pods start with them.
	drivers    []string
	registered []item // their CSIDriver objects
	// neededBy is the reason to keep it, such as another Ceph cluster. keysNeededBy is the reason to keep its users and Secrets too.
	neededBy, keysNeededBy string
}

func (i cephCSI) owns(p pod) bool {
	return p.Metadata.Namespace == i.namespace &&
		slices.ContainsFunc(i.drivers, func(driver string) bool { return strings.HasPrefix(p.Metadata.Name, driver+"-") })
}

func (i cephCSI) stops(p pod) bool { return i.neededBy == "" && i.owns(p) }

func (c *cleanup) readCephCSI(ctx context.Context) (i cephCSI, err error) {
	i.namespace = c.Namespace()
	everywhere, err := listCustom[item](ctx, c.Takeover, cephCSIGroup, "--all-namespaces")
	if err != nil {
		return i, err
	}
	for _, o := range everywhere {
		if o.Metadata.Namespace != i.namespace {
			i.neededBy = "ceph-csi has the " + o.Kind + " " + o.Metadata.Namespace + "/" + o.Metadata.Name
			continue
		}
		i.resources = append(i.resources, o)
		if o.Kind == "Driver" {
			i.drivers = append(i.drivers, o.Metadata.Name)
		}
	}
	registered, err := list[item](ctx, c.client, "csidrivers")
	if err != nil {
		return i, err
	}
	for _, o := range registered { // it outlives its Driver
		name := o.Metadata.Name
		if slices.Contains(i.drivers, name) || strings.HasPrefix(name, i.namespace+".") && strings.HasSuffix(name, ".csi.ceph.com") {
			i.drivers, i.registered = append(i.drivers, name), append(i.registered, o)
		}
	}
	for _, name := range c.keep { // its resources need its operator and its definitions
		if strings.Contains(name, cephCSIGroup) || strings.HasPrefix(name, "csidriver/") {
			i.neededBy = "--keep " + name
		}
	}
	return i, c.findUsersOfDrivers(ctx, &i)
}

func (c *cleanup) findUsersOfDrivers(ctx context.Context, i *cephCSI) error {
	note := func(driver, user string, object []byte) {
		if slices.Contains(i.drivers, driver) {
			i.neededBy = "ceph-csi serves the " + user
			if bytes.Contains(object, []byte(`"`+cephCSISecrets)) { // each kind names its Secrets in other fields
				i.keysNeededBy = i.neededBy
			}
		}
	}
	users, err := list[json.RawMessage](ctx, c.client, "persistentvolumes,storageclasses")
	if err != nil {
		return err
	}
	snapshots, err := listCustom[json.RawMessage](ctx, c.Takeover, "/"+contentResource)
	for _, text := range slices.Concat(users, snapshots) {
		var u struct {
			item
			Provisioner string
			Spec        struct {
				Driver string
				CSI    struct{ Driver string }
			}
		}
		err = cmp.Or(err, json.Unmarshal(text, &u))
		note(cmp.Or(u.Provisioner, u.Spec.Driver, u.Spec.CSI.Driver), u.Kind+" "+u.Metadata.Name, text)
	}
	for _, p := range c.pods {
		for _, v := range p.Spec.Volumes {
			note(v.CSI.Driver, "pod "+p.Metadata.Namespace+"/"+p.Metadata.Name, nil)
		}
	}
	return err
}

// findCephCSI returns the profiles before their connections, and the drivers last.
func (c *cleanup) findCephCSI(context.Context) (found []Remnant, _ error) {
	for _, kind := range []string{"ClientProfileMapping", "ClientProfile", "CephConnection", "Driver", "OperatorConfig"} {
		for _, o := range c.csi.resources {
			if o.Kind != kind {
				continue
			}
			r := c.object(strings.ToLower(kind)+cephCSIGroup, o.Metadata, ofCephCSI)
			r.Stays = c.csi.neededBy
			r.remove = func(ctx context.Context) error {
				if err := await(ctx, func() error { return c.client.Delete(ctx, r.Name, "--wait=false") }); err != nil {
					return err
				}
				return removeFinalizers(ctx, c.client, r.Name, cephCSIFinalizer)
			}
			found = append(found, r)
		}
	}
	for _, o := range c.csi.registered {
		r := c.object("csidriver", o.Metadata, ofDefinitions) // ceph-csi's operator recreates it while its Driver exists
		r.Stays = c.csi.neededBy
		found = append(found, r)
	}
	return found, nil
}

// stopCephCSI closes the idle connections of an unused ceph-csi. If Helm or Git keeps its Drivers, the pods restart without connections.
func (c *cleanup) stopCephCSI(ctx context.Context) error {
	if err := c.readWorkloads(ctx); err != nil {
		return err
	}
	c.hasStoppedCephCSI = true
	for _, p := range c.pods {
		if c.csi.stops(p) {
			if err := c.client.Delete(ctx, "pod/"+p.Metadata.Name, "--wait=false"); err != nil {
				return err
			}
		}
	}
	return nil
}
