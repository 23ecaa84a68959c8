package shareserver

import (
	"fmt"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// CephFS reports the free space of a volume's quota, also if the cluster has less. Time Machine deletes old backups only when that space
// is short, so Samba gets its figures from a script.

func spaceScript(id share.ID) string { return fmt.Sprintf("%s/space-%d", publicDir, id) }

// spaceProgram prints the total and the free space in KiB, as the option "dfree command" requires.
const spaceProgram = `#!/bin/sh
set -e
blocks=$(stat --file-system --format='%%b %%a %%S' %s)
set -- $blocks
used=$((($1 - $2) * $3 / 1024)) free=$(($2 * $3 / 1024))
if read limit < %s.limit && [ "$limit" -lt "$free" ]; then free=$limit; fi 2> /dev/null
echo $((used + free)) $free 1024
`

// writeSpaceScript keeps the last limit while the cluster's free space is unknown.
func writeSpaceScript(script, volume string, limit storage.Bytes, isKnown bool) error {
	if isKnown {
		if err := durable.WriteIfChanged(script+".limit", fmt.Appendln(nil, int64(limit/storage.KiB)), 0o644); err != nil {
			return err
		}
	}
	return durable.WriteIfChanged(script, fmt.Appendf(nil, spaceProgram, volume, script), 0o755)
}

func removeSpaceScript(id share.ID) {
	os.Remove(spaceScript(id))
	os.Remove(spaceScript(id) + ".limit")
}
