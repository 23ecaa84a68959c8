package cli

import "github.com/spf13/cobra"

// The groups of commands, in the order in which the help shows them.
const (
	groupDaily   = "daily"
	groupSetup   = "setup"
	groupRare    = "rare"
	groupTools   = "tools"
	groupProgram = "program"
)

var groups = []*cobra.Group{
	{ID: groupDaily, Title: "Daily use"},
	{ID: groupSetup, Title: "Occasional: set up, grow and maintain the cluster"},
	{ID: groupRare, Title: "Rare: repair, diagnose and tune"},
	{ID: groupTools, Title: "Tools that also work without a cluster"},
	{ID: groupProgram, Title: "This program"},
}

// addGroup adds commands to the root, in one of its groups.
func addGroup(root *cobra.Command, group string, commands ...*cobra.Command) {
	for _, c := range commands {
		c.GroupID = group
		root.AddCommand(c)
	}
}
