package record

// Settings returns the StorageClass's parameters, with the pools that were chosen for the volume's topology.
func (r *Record) Settings() map[string]string { return r.Place.Apply(r.Parameters) }
