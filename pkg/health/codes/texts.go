package codes

import (
	"maps"
)

func texts() map[Code]Text {
	all := map[Code]Text{}
	for _, subject := range []map[Code]Text{
		supervisorTexts(), machineTexts(), monitoringTexts(),
		daemonTexts(), osdTexts(),
		dataTexts(), redundancyTexts(), capacityTexts(),
		mountTexts(), volumeTexts(),
		savedKeyTexts(), securityTexts(),
		diskTexts(), stackTexts(),
		planTexts(), mirrorTexts(),
		backupTexts(),
	} {
		maps.Copy(all, subject)
	}
	return all
}
