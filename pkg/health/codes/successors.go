package codes

// Successors returns the codes that a fault can turn into. While one of them is raised, the absence of c does not mean that the fault is
// resolved.
func (c Code) Successors() []Code {
	return map[Code][]Code{
		DaemonDown:      {DaemonCrashloop, OSDDiskDead, OSDDown, MonDown, MgrDown, MDSDown, CSIDown},
		DaemonCrashloop: {OSDDiskDead},
		MonDown:         {MonUnreachable},
		DataDegraded:    {DataUnavailable},
		OpsSlow:         {WritesStalled},
		WritesStalled:   {DataUnavailable, PoolFull},
		PoolNearFull:    {PoolFull},
		HostNearFull:    {HostFull},
		VolumeNearFull:  {VolumeFull, VolumeDown},
		VolumeFull:      {VolumeDown},
		DiskWorn:        {DiskFailing, DiskGone},
		DiskFailing:     {DiskGone, OSDDiskDead},
		MirrorLate:      {MirrorDiverged},
		MirrorFailed:    {MirrorDiverged},
		ArrayDegraded:   {ArrayDown},
	}[c]
}
