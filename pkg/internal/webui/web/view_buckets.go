package web

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
)

// StoredBuckets returns a page of the gateway's buckets.
func (v *view) StoredBuckets() listOf[overview.Bucket] {
	return pageOf(v, "buckets", v.Details.Store.Buckets, listBytes/2, func(b overview.Bucket) int {
		return 300 + 2*escapedLength(b.Name) + escapedLength(b.Owner)
	})
}

// BucketUsers returns a page of the gateway's users.
func (v *view) BucketUsers() listOf[overview.BucketUser] {
	return pageOf(v, "users", v.Details.Store.Users, listBytes/2, func(u overview.BucketUser) int {
		return 400 + 5*escapedLength(u.Name) + 40*len(u.Keys)
	})
}

// ChosenBucketUser returns the user in the query, or nil.
func (v *view) ChosenBucketUser() *overview.BucketUser {
	users := v.Details.Store.Users
	if i := slices.IndexFunc(users, func(u overview.BucketUser) bool { return u.Name == v.Query.Get("user") }); i >= 0 {
		return &users[i]
	}
	return nil
}
