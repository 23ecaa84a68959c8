// Package csiuser names the generations of the CSI services' Ceph users. A mount cannot change its key, so new keys belong to new users,
// and the earlier users stay until their mounts are gone.
package csiuser

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Roles returns the users of generation 0, with which every cluster starts.
func Roles() []string { return []string{config.Provisioner, config.Node} }

// Name returns the user that has a role in a generation.
func Name(role string, generation int64) string {
	if generation == 0 {
		return role
	}
	return fmt.Sprintf("%s.%d", role, generation)
}

// Parse is the inverse of Name. For any other entity, it returns the entity and false.
func Parse(entity string) (role string, generation int64, ok bool) {
	for _, role := range Roles() {
		generation, _ := strconv.ParseInt(strings.TrimPrefix(entity, role+"."), 10, 64)
		if generation >= 0 && Name(role, generation) == entity {
			return role, generation, true
		}
	}
	return entity, 0, false
}

// Generations returns the newest generation that has both users, and the older generations that have any, the newest first.
func Generations(entities []string) (current int64, prior []int64) {
	for _, entity := range entities {
		role, generation, ok := Parse(entity)
		if !ok {
			continue
		}
		prior = append(prior, generation)
		if role == Roles()[0] && slices.Contains(entities, Name(Roles()[1], generation)) {
			current = max(current, generation)
		}
	}
	slices.Sort(prior)
	prior = slices.DeleteFunc(slices.Compact(prior), func(generation int64) bool { return generation >= current })
	slices.Reverse(prior)
	return current, prior
}
