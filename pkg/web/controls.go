package web

import (
	"html/template"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// The backend's messages are those of the commands. Where they advise a command for which the page has a control, the page links to that.

// control is a place of the page that does what a command does.
type control struct {
	command, page, label string
	// arguments is the least number. Without arguments, a message names a command for what the page cannot do.
	arguments int
}

func controls() []control {
	return []control{
		{"status", startPage, "", 0}, {"disks list", "disks", "", 0}, {"osd list", "cluster", "", 0}, {"nodes list", "cluster", "", 0},
		{"osd prepare", "disks", "option.osd", 1}, {"osd replace", "disks", "option.replace", 1},
		{"plan list", "plans", "", 0}, {"plan show", "plans", "plan.review", 1}, {"plan watch", "plans", "", 1},
		{"plan approve", "plans", "verb.approve", 1}, {"plan resume", "plans", "verb.resume", 1}, {"plan cancel", "plans", "verb.cancel", 1},
		{"volume list", "storage", "storage.volumes", 0}, {"volume create", "storage", "storage.create", 1},
		{"volume delete", "storage", "verb.delete-volume", 1}, {"volume expand", "storage", "verb.grow-volume", 1},
		{"volume protect", "storage", "schedule.title", 1}, {"volume rollback", "storage", "verb.roll-back", 1},
		{"volume umount", "storage", "verb.unmount-volume", 1},
		{"volume snapshot list", "storage", "storage.snapshots", 0}, {"volume snapshot delete", "storage", "verb.delete-snapshot", 1},
		{"backup status", "backups", "", 0}, {"backup list", "backups", "backup.show", 0}, {"backup run", "storage", "verb.back-up", 0},
		{"backup test", "backups", "verb.test-backups", 0}, {"backup delete", "backups", "verb.delete-backup", 0},
		{"backup target add", "backups", "backup.add", 1}, {"backup target remove", "backups", "verb.remove-backup-target", 1},
		{"mirror status", "backups", "", 0}, {"mirror run", "backups", "verb.run-mirror", 1},
		{"share list", "shares", "", 0}, {"share remove", "shares", "verb.remove-share", 1}, {"share prepare", "shares", "share.prepare", 1},
		{"share grant", "shares", "share.change", 1}, {"share user add", "shares", "verb.add-share-user", 0},
		{"share user password", "shares", "verb.set-share-password", 0}, {"share user list", "shares", "share.users", 0},
		{"bucket user create", "buckets", "verb.add-bucket-user", 0}, {"bucket user rotate", "buckets", "verb.rotate-bucket-key", 1},
		{"bucket delete", "buckets", "verb.delete-bucket", 1}, {"bucket list", "buckets", "", 0},
		{"nodes maintenance", "cluster", "maintenance.title", 1},
		{"notify add", "settings", "notify.add", 0}, {"notify test", "settings", "verb.test-target", 0},
	}
}

var commandPattern = regexp.MustCompile(`^(?:sudo )?holdfast(?: --data-dir[ =](?:'[^']*'|\S+))? (.*)$`)

// controlFor returns the control for a command in a message. A command with a flag that no form has needs the shell.
func controlFor(command, message string) (control, bool) {
	match := commandPattern.FindStringSubmatch(command)
	if match == nil {
		return control{}, false
	}
	for _, c := range controls() {
		rest, isThis := strings.CutPrefix(match[1]+" ", c.command+" ")
		words := strings.Fields(rest)
		needsShell := slices.ContainsFunc(words, func(word string) bool {
			return strings.HasPrefix(word, "-") &&
				!slices.Contains([]string{"--yes", "--to", "--size", "--token", "--backups", "--write", "-w", "--end"}, word)
		})
		// The page unmounts only its own mounts.
		needsShell = needsShell || c.command == "volume umount" && !strings.Contains(message, model.MountRoot+"/")
		if isThis && len(words) >= c.arguments && !needsShell {
			return c, true
		}
	}
	return control{}, false
}

// prose is verbatim for a message of the backend, with links in place of the commands that the page has controls for.
func (l *language) prose(text string) template.HTML {
	return format(correctPlurals(text), func(command string) string {
		c, found := controlFor(command, text)
		if !found {
			return ""
		}
		label := l.text("page." + c.page)
		if c.label != "" {
			label += " › " + l.text(c.label)
		}
		return `<a href="` + link(c.page) + `" lang="` + l.code + `">` + template.HTMLEscapeString(label) + "</a>"
	})
}

// verbatim escapes a message, and shows the parts between backquotes as code.
func verbatim(text string) template.HTML { return format(text, func(string) string { return "" }) }

var runAtEnd = regexp.MustCompile(`\b([Rr]un|[Rr]epeat) $`)

// format calls a function for each part between backquotes. It returns the HTML that replaces the part, or "".
func format(text string, replace func(string) string) template.HTML {
	parts := strings.Split(text, "`")
	if len(parts) == 1 && (strings.HasPrefix(text, "holdfast ") || strings.HasPrefix(text, "kubectl ")) && !strings.Contains(text, ", ") {
		parts = []string{"", text, ""}
	}
	for i, part := range parts {
		parts[i] = template.HTMLEscapeString(part)
		switch {
		case i%2 == 0:
		case i == len(parts)-1: // the backquote is not closed
			parts[i] = "`" + parts[i]
		case replace(part) != "":
			parts[i-1], parts[i] = runAtEnd.ReplaceAllString(parts[i-1], "use "), replace(part)
		default:
			parts[i] = "<code>" + parts[i] + "</code>"
		}
	}
	return template.HTML(strings.Join(parts, "")) //nolint:gosec // every part is escaped
}

var cephCount = regexp.MustCompile(
	`(?:^|[ (])(\d+) ((?:[a-z]+ )?(?:osd|OSD|pg|pool|daemon|host|mon|object|client|filesystem|MDS))(?:s|\(s\))(?: |$|[,;:)])`)

// correctPlurals corrects Ceph's "1 osds down" and "3 full osd(s)".
func correctPlurals(text string) string {
	return cephCount.ReplaceAllStringFunc(text, func(found string) string {
		m := cephCount.FindStringSubmatch(found)
		noun := m[2]
		if m[1] != "1" {
			noun += "s"
		}
		return strings.NewReplacer(m[2]+"(s)", noun, m[2]+"s", noun).Replace(found)
	})
}
