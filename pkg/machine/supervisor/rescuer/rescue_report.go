package rescuer

import (
	"bytes"
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/settingscopy"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

func (r *rescuer) emptyReport(s *installation.State) supervisorapi.Rescue {
	report := supervisorapi.Rescue{
		FSID: s.FSID, DataDir: r.DataDir, Token: s.Rescue.Token,
		OSDs: []supervisorapi.RescuedOSD{}, Pools: []string{}, Warnings: []string{}, Lost: []string{},
	}
	if s.Rescue.SetAside != "" {
		report.SetAside = filepath.Join(r.DataDir, s.Rescue.SetAside)
	}
	return report
}

func (r *rescuer) restoredReport() supervisorapi.Rescue {
	report := r.emptyReport(r.old)
	report.Restored, report.Reason = true, "an earlier run has restored the data directory"
	return report
}

// report builds the rescue report. The report's token depends on which OSDs can be read, and a repeated run gets the same token.
func (r *rescuer) report() supervisorapi.Rescue {
	report := r.emptyReport(r.state)
	report.Reason, report.RebuildsMonitors, report.OSDs = r.reason, r.rebuild, r.listOSDs()
	for _, p := range r.osdMap.Pools {
		report.Pools = append(report.Pools, p.Name)
	}
	report.Warnings = append(report.Warnings, r.warnings(report.OSDs)...)
	if r.rebuild {
		has := settingscopy.Situation{HasKey: r.given.SettingsKey+r.stored.SettingsKey != "", HasDirectory: r.state.Rescue.SetAside != ""}
		report.Kept, report.Lost = has.Outcome()
		report.Lost = append(report.Lost, r.furtherLosses()...)
	}
	approved := []string{r.fsid, strconv.Itoa(r.osdMap.Epoch), strconv.FormatBool(r.rebuild)}
	for _, o := range report.OSDs {
		approved = append(approved, o.UUID, o.State)
	}
	report.Token = installation.Fingerprint([]byte(strings.Join(approved, " ")))[:12]
	return report
}

func (r *rescuer) listOSDs() (list []supervisorapi.RescuedOSD) {
	members := r.members()
	for _, m := range members {
		entry := supervisorapi.RescuedOSD{ID: m.ID, UUID: m.UUID, State: supervisorapi.OSDMissing}
		if i := slices.IndexFunc(r.osds, func(o installation.FoundOSD) bool { return o.UUID == m.UUID }); i >= 0 {
			entry.Disk, entry.State, entry.Why = r.osds[i].Name(), r.osds[i].State, r.osds[i].Why
		}
		list = append(list, entry)
	}
	for _, o := range r.osds {
		if slices.ContainsFunc(members, func(m commands.OSD) bool { return m.UUID == o.UUID }) {
			continue
		}
		id, err := strconv.Atoi(o.ID)
		if err != nil {
			id = -1
		}
		list = append(list, supervisorapi.RescuedOSD{
			ID: id, UUID: o.UUID, Disk: o.Name(), State: supervisorapi.OSDRemoved,
			Why: "this OSD is no longer part of the cluster, so it is not changed",
		})
	}
	return list
}

// warnings returns warnings about data that may stay unreadable.
func (r *rescuer) warnings(osds []supervisorapi.RescuedOSD) (list []string) {
	if others := r.otherMachinesWarning(); others != "" && r.rebuild {
		list = append(list, others)
	}
	var absent, pools []string
	for _, o := range osds {
		if member, _ := r.osdMap.OSD(o.ID); o.State != supervisorapi.OSDFound && o.State != supervisorapi.OSDRemoved && member.In == 1 {
			absent = append(absent, "osd."+strconv.Itoa(o.ID))
		}
	}
	for _, p := range r.osdMap.Pools {
		if len(absent) > p.Size-p.MinSize {
			pools = append(pools, p.Name)
		}
	}
	switch names := strings.Join(absent, ", "); {
	case len(pools) > 0:
		list = append(list, fmt.Sprintf("without %s, the cluster may not start, and data may be unavailable or lost in these pools: %s. "+
			"Connect or unlock the disks first, if you can", names, strings.Join(pools, ", ")))
	case len(absent) > 0:
		list = append(list, fmt.Sprintf("without %s, the data has fewer copies. Connect or unlock the disks first, if you can", names))
	}
	switch {
	case len(r.given.Passphrase) > 0:
	case len(r.stored.Passphrase) == 0:
		list = append(list, "encrypted volumes, if there are any, stay unreadable: pass the file from `holdfast keys export` with "+
			"--keys, now or later")
	case r.rebuild:
		list = append(list,
			"if the passphrase of encrypted volumes was changed after this copy of the data directory was made, pass a newer export with --keys")
	}
	if dropped := r.droppedPassphrase(); dropped != "" {
		list = append(list, dropped)
	}
	if len(r.given.KMS) > 0 && len(r.stored.KMS) > 0 && !bytes.Equal(r.given.KMS, r.stored.KMS) {
		list = append(list,
			fmt.Sprintf("%s is left unchanged, but differs from the version in the key export, which is saved as %s. Copy the entries that your "+
				"volumes need from there", installation.KMSPath(r.DataDir), exportedKMSPath(r.DataDir)))
	}
	return list
}

// furtherLosses lists what only some clusters lose with their monitors.
func (r *rescuer) furtherLosses() (list []string) {
	if slices.ContainsFunc(r.osdMap.Pools, func(p commands.Pool) bool {
		return p.Applications["cephfs"]["metadata"] != "" && p.Name != config.PoolMeta
	}) {
		list = append(list, "file systems that you created with `ceph fs new` are no longer defined: their pools are intact, and "+
			"`ceph fs new --force --recover` adds them again")
	}
	s3 := cmp.Or(r.state.S3, &installation.GatewayState{Off: true})
	if r.state.Rescue.SetAside != "" {
		return list
	}
	if !s3.Off {
		list = append(list, fmt.Sprintf("the address and certificate of the S3 gateway are reset: it listens on %s until you run `holdfast up "+
			"--s3-listen`", s3.Listen))
	} else if _, had := r.osdMap.Pool(installation.GatewayPools[0].Name); had {
		list = append(list, "the S3 gateway is lost, but its buckets are intact: install radosgw, then run `holdfast up --s3`")
	}
	return list
}
