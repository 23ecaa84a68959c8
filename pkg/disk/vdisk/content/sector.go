package content

// SectorSize returns the logical sector size of a disk in bytes if it is a block device, and 0 if it is not known.
func SectorSize(d Disk) int64 {
	if sized, ok := d.(interface{ SectorSize() int64 }); ok {
		return sized.SectorSize()
	}
	return 0
}

// SectorSize returns the sector size of the underlying disk.
func (o *Overlay) SectorSize() int64 { return SectorSize(o.Disk) }

// SectorSize returns the sector size of the underlying disk.
func (r *resized) SectorSize() int64 { return SectorSize(r.Disk) }
