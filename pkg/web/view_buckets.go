package web

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// StoredBuckets returns a page of the gateway's buckets.
func (v sharesView) StoredBuckets() listOf[model.Bucket] {
	return pageOf(v.view, "buckets", v.Details.Store.Buckets, listBytes/2, func(b model.Bucket) int {
		return 360 + 3*escapedLength(b.Name) + escapedLength(b.Owner)
	})
}

// BucketUsers returns a page of the gateway's users.
func (v sharesView) BucketUsers() listOf[model.BucketUser] {
	return pageOf(v.view, "users", v.Details.Store.Users, listBytes/2, func(u model.BucketUser) int {
		return 400 + 5*escapedLength(u.Name) + 40*len(u.Keys)
	})
}

// ChosenBucketUser returns the user in the query, or nil.
func (v sharesView) ChosenBucketUser() *model.BucketUser {
	users := v.Details.Store.Users
	if i := slices.IndexFunc(users, func(u model.BucketUser) bool { return u.Name == v.Query.Get("user") }); i >= 0 {
		return &users[i]
	}
	return nil
}

// bucketSchedule has the backups of one bucket. Without a rule, Backups is the one that the form proposes.
type bucketSchedule struct {
	scheduleView

	Name  string
	IsSet bool
}

// BucketSchedule returns the schedule of the bucket in the query, or nil.
func (v backupsView) BucketSchedule() *bucketSchedule {
	name := v.Query.Get("bucket")
	if !slices.ContainsFunc(v.Details.Store.Buckets, func(b model.Bucket) bool { return b.Name == name }) {
		return nil
	}
	now := model.ScheduleSettings(slices.DeleteFunc(slices.Clone(v.Protected), func(p statusapi.Protected) bool { return p.Bucket != name }))
	s := &bucketSchedule{scheduleView{Backups: now["backups"], Target: now["target"], At: now["at"], Settings: now}, name, true}
	if s.Backups == noRule {
		s.Backups, s.IsSet = presets()[0].Backups, false
	}
	return s
}
