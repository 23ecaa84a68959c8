package model

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
)

// PageSettings are the stored settings of the web page without Kubernetes. The page runs from the first `holdfast ui` until
// `holdfast ui stop`, even across reboots.
type PageSettings struct {
	On      bool     `json:"on"`
	Listen  string   `json:"listen"`
	URL     string   `json:"url,omitempty"`
	Proxies []string `json:"trusted_proxies,omitempty"`
}

// PageUser is the user and group ID of the page's process.
const PageUser = 65534

// PageDirName is the subdirectory of a data directory that holds the files of its web page.
const PageDirName = "ui"

// PageSettingsFile returns the file that stores the settings of a data directory's page.
func PageSettingsFile(dataDir string) string {
	return filepath.Join(dataDir, PageDirName, "settings.json")
}

// ReadPageSettings returns the zero value if the page has never run.
func ReadPageSettings(dataDir string) (settings PageSettings, err error) {
	data, err := os.ReadFile(PageSettingsFile(dataDir))
	if errors.Is(err, fs.ErrNotExist) {
		return settings, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &settings)
	}
	if err != nil {
		return settings, fault.New(fault.Invalid, "read %s: %w: delete it, and run `holdfast ui` again", PageSettingsFile(dataDir), err)
	}
	return settings, nil
}

// UsesTLS reports whether the page is served with TLS, which it is on every address but loopback.
func (p PageSettings) UsesTLS() bool { return !jsonrpc.IsLocal(p.Listen) }
