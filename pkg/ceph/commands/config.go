package commands

import "context"

// Option is one entry of the monitors' configuration database.
type Option struct {
	Section string `json:"section"`
	Mask    string `json:"mask"` // limits the option to some daemons of the section, as in "class:hdd"
	Name    string `json:"name"`
	Value   string `json:"value"`
}

// ConfigDump returns the options that are set.
func ConfigDump(ctx context.Context, c Conn) ([]Option, error) {
	return monJSON[[]Option](ctx, c, "config dump", nil)
}

// ConfigSet sets an option for a section or a daemon. It returns fault.Invalid for an unknown option or a bad value.
func ConfigSet(ctx context.Context, c Conn, who, name, value string) error {
	return mon(ctx, c, "config set", args{"who": who, "name": name, "value": value})
}

// ConfigRemove restores an option's default.
func ConfigRemove(ctx context.Context, c Conn, who, name string) error {
	return mon(ctx, c, "config rm", args{"who": who, "name": name})
}
