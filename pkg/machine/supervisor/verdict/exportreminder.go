package verdict

// UnexportedKeys counts the encrypted volumes, encrypted OSDs and backup targets whose keys are not in the last export.
type UnexportedKeys struct {
	Volumes, OSDs, Targets int
	Unconfirmed            string // see secretsToSave
	WhyNotCopied           string // no export restores settings that are not on the OSDs
}

// HasEncryptedData reports whether volumes or OSDs depend on the keys.
func (u UnexportedKeys) HasEncryptedData() bool { return u.Volumes+u.OSDs > 0 }
