package debianservers

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// outputs has the output of the commands, by their last argument. Others print nothing.
type outputs map[string]string

func (o outputs) Run(_ context.Context, cmd command.Cmd) (command.Result, error) {
	out, isSet := o[cmd.Args[len(cmd.Args)-1]]
	switch {
	case out == "fails":
		return command.Result{}, errors.New(out)
	case !isSet && cmd.Name == "systemctl":
		out = "ActiveState=inactive\nUnitFileState=enabled\n"
	}
	return command.Result{Stdout: []byte(out)}, nil
}

func TestOnlyUnconfiguredServersCountAsUnused(t *testing.T) {
	const off, samba = "ActiveState=inactive\nUnitFileState=disabled\n", "smbd nmbd wsdd"
	for name, c := range map[string]struct {
		file    string
		outputs outputs
		want    string
	}{
		"new packages":          {file: "etc/systemd/system/nfs-ganesha.service.wants/lock", want: samba + " nfs-ganesha"},
		"an edited smb.conf":    {file: "etc/samba/smb.conf", want: "nfs-ganesha"},
		"a user's share":        {file: "var/lib/samba/usershares/music", want: "nfs-ganesha"},
		"a changed unit":        {file: "etc/systemd/system/nfs-ganesha.service.d/override.conf", want: samba},
		"a user's home":         {outputs: outputs{"--list": "ann:1000:\n"}, want: "nfs-ganesha"},
		"unknown users":         {outputs: outputs{"--list": "fails"}, want: "nfs-ganesha"},
		"an edited export":      {outputs: outputs{"nfs-ganesha": "??5?????? c /etc/ganesha/ganesha.conf\n"}, want: samba},
		"Samba is already off":  {outputs: outputs{"smbd.service": off, "nmbd.service": off}, want: "wsdd nfs-ganesha"},
		"systemd does not work": {outputs: outputs{"nfs-ganesha.service": "fails"}, want: samba},
	} {
		m := Machine{Root: t.TempDir(), Runner: c.outputs}
		write := func(file, text string) {
			path := filepath.Join(m.Root, file)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		write("etc/samba/smb.conf", "default")
		write("usr/share/samba/smb.conf", "default")
		if c.file != "" {
			write(c.file, "changed")
		}
		if got := strings.Join(m.Unused(t.Context(), share.SMB, share.NFS), " "); got != c.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}
