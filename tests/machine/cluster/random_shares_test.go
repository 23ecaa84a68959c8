package cluster

// The run has one share, whose volume is outside of the model. Each of its files contains its own name.
const randomShare = "family"

// shareStep adds the share or repeats its settings, and writes a file over SMB. The share then stays through all later faults.
func shareStep(r *randomRun, c *choices) func() {
	m, kill := r.pickMachine(c), c.killTime()
	return func() {
		for _, verb := range []string{"add", "password"} { // an interrupted addition leaves a user without a password
			user := holdfastOn(m, "share", "user", verb, "ann")
			user.input = sharePassword
			if verb == "add" {
				user = user.killedAfter(kill).unless(r.lists(m, "ann", true, "share", "user"))
			}
			r.do(user)
		}
		if len(r.machines) > 1 {
			r.do(holdfastOn(m, "share", "address", shareAddress+"/24").killedAfter(kill))
		}
		r.do(holdfastOn(m, "share", "group", "add", "parents", "ann").killedAfter(kill))
		r.do(holdfastOn(m, "share", "add", randomShare, "--size", "64MiB", "--smb", "--write", "@parents", "--nfs", "--read-only",
			"--allow", labNetwork).killedAfter(kill))
		name := r.newName("smb")
		r.overSMB(m, name, "put - "+name)
		r.sharedFiles = append(r.sharedFiles, name)
		r.checkShare(m)
	}
}

func (r *randomRun) overSMB(m *machine, input, commands string) string {
	host := shareAddress
	if len(r.machines) == 1 {
		host = "127.0.0.1"
	}
	return r.do(userCommand{on: m, input: input, args: m.smb(host, randomShare, "ann").args("smbclient", "--stderr", "-c", commands)})
}

func (r *randomRun) checkShare(m *machine) {
	for _, name := range r.sharedFiles {
		if got := r.overSMB(m, "", "get "+name+" -"); got != name {
			r.t.Fatalf("the shared file %s contains %q", name, got)
		}
	}
}

func (r *randomRun) deleteShare(m *machine) {
	if len(r.sharedFiles) > 0 {
		r.do(holdfastOn(m, "share", "remove", randomShare, "--force"))
		r.do(holdfastOn(m, "volume", "delete", randomShare).confirmed())
	}
}
