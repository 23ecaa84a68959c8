package web

// The views of the subjects only read the request's view. A template reaches one through its method, as in .VolumesView.Snapshots.
type (
	volumesView struct{ *view } // space, pools, volumes and their snapshots
	backupsView struct{ *view } // schedules, backups and mirrors
	sharesView  struct{ *view } // shares and buckets
	filesView   struct{ *view } // the files of snapshots and backups, and the jobs that restore them
	disksView   struct{ *view } // machines, daemons and disks
	plansView   struct{ *view } // plans and simulations
	healthView  struct{ *view } // the verdict, problems, events, graphs and logs
	accountView struct{ *view } // the user's login and the page's settings

	// submission parses and checks a form that was posted.
	submission struct{ *view }
)

func (v *view) VolumesView() volumesView { return volumesView{v} }
func (v *view) BackupsView() backupsView { return backupsView{v} }
func (v *view) SharesView() sharesView   { return sharesView{v} }
func (v *view) DisksView() disksView     { return disksView{v} }
func (v *view) PlansView() plansView     { return plansView{v} }
func (v *view) HealthView() healthView   { return healthView{v} }
func (v *view) FilesView() filesView     { return filesView{v} }
func (v *view) AccountView() accountView { return accountView{v} }
func (v *view) submission() submission   { return submission{v} }
