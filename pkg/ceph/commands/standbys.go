package commands

import "context"

// Managers returns the names of the active manager, if it is ready, and of the standbys.
func Managers(ctx context.Context, c Conn) (names []string, err error) {
	dump, err := monJSON[struct {
		Available bool    `json:"available"`
		Active    string  `json:"active_name"`
		Standbys  []named `json:"standbys"`
	}](ctx, c, "mgr dump", nil)
	if dump.Available {
		names = append(names, dump.Active)
	}
	for _, m := range dump.Standbys {
		names = append(names, m.Name)
	}
	return names, err
}

// MetadataServers returns the names of the metadata servers that are active or standbys.
func MetadataServers(ctx context.Context, c Conn) (names []string, err error) {
	dump, err := monJSON[fsMap](ctx, c, "fs dump", nil)
	for _, m := range dump.Standbys {
		names = append(names, m.Name)
	}
	for _, fs := range dump.Filesystems {
		for _, m := range fs.MDSMap.Info {
			if m.isActive() || m.isFollowing() {
				names = append(names, m.Name)
			}
		}
	}
	return names, err
}

// CountStandbyServers returns the number of metadata servers that belong to no file system.
func CountStandbyServers(ctx context.Context, c Conn) (int, error) {
	dump, err := monJSON[fsMap](ctx, c, "fs dump", nil)
	return len(dump.Standbys), err
}

type named struct {
	Name string `json:"name"`
}
