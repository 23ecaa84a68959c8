// Package logging creates loggers and defines the keys of structured logs, which metrics also use. Log messages are constant and in lower
// case; variable parts are attributes with these keys.
package logging

// Keys of log attributes.
const (
	KeyNode    = "node"
	KeyDisk    = "disk"
	KeyOSD     = "osd"
	KeyPool    = "pool"
	KeyVolume  = "volume"
	KeyName    = "name"
	KeyPlan    = "plan"
	KeyStep    = "step"
	KeyError   = "err"
	KeyRequest = "request"
	KeyMethod  = "method"
	KeyDriver  = "driver"
	KeyDaemon  = "daemon"
	KeyPath    = "path"
	KeyDevice  = "device"
	KeyTook    = "took"
)
