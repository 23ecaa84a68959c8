package shareserver

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/brutella/dnssd"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/floatingip"
)

// discovery announces the SMB shares: by multicast DNS for macOS and Linux, and by WS-Discovery for Windows. Both responders run without
// root. Avahi is not used, because it would announce the machine's own addresses, on which the shares may not listen.
type discovery struct {
	mdns, wsdd program
	announced  string // the services of mdns, as JSON
}

func (d *discovery) stop() {
	d.wsdd.terminate(time.Second)
	d.mdns.terminate(time.Second)
}

// apply returns notes about the announcements that are missing.
func (d *discovery) apply(spec Spec, isServing bool) (notes []string) {
	services, err := json.Marshal(servicesOf(spec))
	if !isServing || err != nil || string(services) != d.announced {
		d.stop()
		d.announced = string(services)
		return nil
	}
	for _, p := range []*program{&d.mdns, &d.wsdd} {
		if p.fail(p.checkExit()) {
			p.terminate(0)
		} else if p.isRunning() && time.Since(p.started) > restartPause {
			p.failure = nil
		}
		if p.failure != nil {
			notes = append(notes, "the shares may not appear in the network's list of servers: "+p.failure.Error())
		}
	}
	if d.mdns.isDue() {
		d.mdns.launch(command.Cmd{Name: ownProgram, Args: os.Args[1:], Env: []string{announceVariable + "=" + d.announced}})
	}
	if d.wsdd.isDue() {
		notes = append(notes, d.startWSDD(spec)...)
	}
	return notes
}

func (d *discovery) startWSDD(spec Spec) (notes []string) {
	const hidden = "Windows does not list the shares under Network, because "
	if !preflight.Has("/")("wsdd") {
		return []string{hidden + "the package wsdd is missing"}
	}
	if others, _ := socketsOn(wsddPort, unix.BPF_TCP_LISTEN); len(others) > 0 { // after an error, wsdd itself fails
		if spec.Address.IsValid() {
			notes = []string{hidden + "the machine's own wsdd runs: `systemctl disable --now wsdd` stops it"}
		}
		return notes
	}
	args := []string{"--hostname", HostName(spec.FSID), "--uuid", spec.FSID, "--user", "nobody:nogroup"}
	if spec.Address.IsValid() {
		args = append(args, "--interface", spec.Address.Addr().String())
	}
	d.wsdd.launch(command.Cmd{Name: "wsdd", Args: args})
	return nil
}

// servicesOf returns the DNS-SD services. Apple's "Time Machine over SMB Specification" describes _adisk._tcp.
func servicesOf(spec Spec) []dnssd.Config {
	smb := dnssd.Config{Name: HostName(spec.FSID), Host: HostName(spec.FSID), Type: "_smb._tcp", Port: smbPort}
	if spec.Address.IsValid() {
		smb.IPs = []net.IP{spec.Address.Addr().AsSlice()}
		if i, err := floatingip.Interface(spec.Address); err == nil {
			smb.Ifaces = []string{i.Name}
		}
	}
	disks := smb
	disks.Type, disks.Text = "_adisk._tcp", map[string]string{}
	for _, s := range spec.With(share.SMB) {
		if s.SMB.TimeMachine {
			disks.Text[fmt.Sprint("dk", len(disks.Text))] = "adVN=" + s.Name + ",adVF=0x82"
		}
	}
	if len(disks.Text) == 0 {
		return []dnssd.Config{smb}
	}
	disks.Text["sys"] = "adVF=0x100"
	return []dnssd.Config{smb, disks}
}

func respondToMDNS(ctx context.Context, encoded string) error {
	const nobody = 65534
	var services []dnssd.Config
	err := cmp.Or(json.Unmarshal([]byte(encoded), &services), syscall.Setgroups(nil), syscall.Setgid(nobody), syscall.Setuid(nobody))
	if err != nil {
		return fmt.Errorf("prepare the mDNS responder: %w", err)
	}
	responder, err := dnssd.NewResponder()
	if err != nil {
		return fmt.Errorf("listen for mDNS: %w", err)
	}
	for _, config := range services {
		service, err := dnssd.NewService(config)
		if err == nil {
			_, err = responder.Add(service)
		}
		if err != nil {
			return fmt.Errorf("announce %s: %w", config.Type, err)
		}
	}
	if err := responder.Respond(ctx); ctx.Err() == nil {
		return err
	}
	return nil
}
