package commands

import "context"

// Modules are the manager's modules in the response to "mgr dump".
type Modules struct {
	Enabled   []string            `json:"modules"`
	AlwaysOn  map[string][]string `json:"always_on_modules"` // keyed by release name
	Available []Module            `json:"available_modules"`
}

// Module is a module that the active manager has installed.
type Module struct {
	Name   string `json:"name"`
	CanRun bool   `json:"can_run"`
	Error  string `json:"error_string"`
}

// MgrModules returns the manager's modules.
func MgrModules(ctx context.Context, c Conn) (Modules, error) {
	return monJSON[Modules](ctx, c, "mgr dump", nil)
}

// SetMgrModule enables or disables a module. The managers restart if the module's state changes.
func SetMgrModule(ctx context.Context, c Conn, name string, enabled bool) error {
	prefix := "mgr module disable"
	if enabled {
		prefix = "mgr module enable"
	}
	return mon(ctx, c, prefix, args{"module": name})
}

// FailMgr restarts a manager. A standby, if there is one, becomes active.
func FailMgr(ctx context.Context, c Conn, id string) error {
	return mon(ctx, c, "mgr fail", args{"who": id})
}
