package commands

import (
	"context"
	"encoding/json"
)

// InconsistentPGs returns the PGs in which a scrub has found errors.
func InconsistentPGs(ctx context.Context, c Conn) ([]PG, error) {
	return listPGs(ctx, c, "pg ls", args{"states": []string{"inconsistent"}})
}

// DeepScrubPG queues a scrub that reads all data of a PG.
func DeepScrubPG(ctx context.Context, c Conn, id string) error {
	return mgr(ctx, c, "pg deep-scrub", args{"pgid": id})
}

// RepairPG queues a deep scrub that overwrites every copy that differs from the one that Ceph selects, with or without evidence.
func RepairPG(ctx context.Context, c Conn, id string) error {
	return mgr(ctx, c, "pg repair", args{"pgid": id})
}

// ScrubReader reads the results of scrubs, for which the monitors and the manager have no command. A real cluster implements it.
type ScrubReader interface {
	// ListInconsistent returns the output of `rados list-inconsistent-KIND PG`. It returns fault.NotFound if the PG has peered since its
	// last scrub, which discards the results.
	ListInconsistent(ctx context.Context, kind, pg string) ([]byte, error)
}

// ScrubResult lists the errors of a PG's last scrub (Ceph: doc/rados/command/list-inconsistent-obj.json).
type ScrubResult struct {
	Objects []InconsistentObject
	// Snapsets counts the objects whose clones do not match their list of snapshots.
	Snapsets int
}

// InconsistentObject describes all copies or shards of an object.
type InconsistentObject struct {
	Errors []string `json:"errors"` // the differences between the copies
	Shards []Shard  `json:"shards"`
}

// Shard is one OSD's copy or shard of an object.
type Shard struct {
	OSD        int      `json:"osd"`
	Errors     []string `json:"errors"` // the faults that show without a comparison
	Size       int64    `json:"size"`
	DataDigest string   `json:"data_digest"` // empty unless the scrub was deep
	OmapDigest string   `json:"omap_digest"`
}

// ReadScrubResult returns the errors of a PG's last scrub.
func ReadScrubResult(ctx context.Context, r ScrubReader, pg string) (ScrubResult, error) {
	objects, err := listInconsistent[InconsistentObject](ctx, r, "obj", pg)
	if err != nil {
		return ScrubResult{}, err
	}
	snapsets, err := listInconsistent[json.RawMessage](ctx, r, "snapset", pg)
	return ScrubResult{Objects: objects, Snapsets: len(snapsets)}, err
}

func listInconsistent[T any](ctx context.Context, r ScrubReader, kind, pg string) ([]T, error) {
	out, err := r.ListInconsistent(ctx, kind, pg)
	list, err := decode[struct {
		Items []T `json:"inconsistents"`
	}]("list-inconsistent-"+kind, out, err)
	return list.Items, err
}
