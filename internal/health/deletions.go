package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"diskv/internal/bytesize"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/input"
)

// Deletion is a recent mass deletion, as one member knows it.
type Deletion struct {
	Keys        int64
	Time        time.Time // of its last write
	First, Last string    // its writes, as SLOT.N
	Group       int64     // 0 outside a sharded cluster
	LeftOut     int64     // keys that its program has deleted meanwhile, and that are no part of it
	Deleters    bool      // its connections only delete
	Removal     bool      // it has writes such as GETDEL
	Flushes     bool      // it consists of several flushes
	DB          string    // the number of the database that has all its keys; empty: several, or unknown
	Trimmed     int64     // bytes of its only key, if it is a trim

	// The member's files can undo the writes from KeptFrom on, until KeptUntil. Both are zero without such files.
	KeptFrom  string
	KeptUntil time.Time

	// INFO has these only for a user with the permission for CLIENT LIST. The log may lack the client.
	User, Client, ClientName string
	OneConnection            bool // Client has sent all writes; otherwise they have only its host and name
	// Command is the name of the last command. It needs the permission for SLOWLOG GET.
	Command string
	// Patterns match a key of each write. Without that permission, they are empty strings.
	Patterns []string
}

// maxPatterns exceeds the number that a member sends.
const maxPatterns = 256

func (r *reader) deletions() (all []Deletion) {
	for {
		name := fmt.Sprint("mass_deletion", len(all))
		line := r.text(name)
		if line == "" {
			return all
		}
		parts := reader{fields: make(map[string]string)}
		for pair := range strings.SplitSeq(line, ",") {
			key, value, _ := strings.Cut(pair, "=")
			parts.fields[key] = value
		}
		private := func(suffix string) string { return groupopt.Unquote(r.text(name + suffix)) }
		var patterns []string
		for n := range min(parts.number("patterns"), maxPatterns) {
			patterns = append(patterns, private(fmt.Sprint("_pattern", n)))
		}
		all = append(all, Deletion{
			Keys: parts.number("keys"), Time: parts.date("time"), First: parts.text("first"), Last: parts.text("last"), Group: parts.number("group"),
			KeptFrom: parts.text("kept_from"), KeptUntil: parts.date("kept_until"), OneConnection: parts.flag("one_connection"), LeftOut: parts.number("left_out"),
			Flushes: parts.flag("flushes"), Deleters: parts.flag("deleters"), Removal: parts.flag("removal"), Trimmed: parts.number("trimmed_bytes"), Patterns: patterns, DB: parts.text("db"),
			User: private("_user"), Client: private("_client"), ClientName: private("_client_name"), Command: private("_command"),
		})
	}
}

// Deletions returns only the findings of [Judge] about the mass deletions of a group, in the same order.
func Deletions(g *Group) []*Finding {
	j := judge{Group: g}
	j.deletions()
	return j.found
}

// witness is a member with its account of a mass deletion.
type witness struct {
	*Deletion
	member *Member
}

// deletions announces each mass deletion once, the newest first. Any member may be the last one that knows it, because a
// snapshot from another member tells of none.
func (j *judge) deletions() {
	var best []witness
	for m := range j.answering {
		for i := range m.Facts.Deletions {
			w := witness{&m.Facts.Deletions[i], m}
			switch same := slices.IndexFunc(best, func(other witness) bool { return other.First == w.First || other.Last == w.Last }); {
			case same < 0:
				best = append(best, w)
			case cmp.Or(cmp.Compare(w.Keys, best[same].Keys), cmp.Compare(j.merit(w), j.merit(best[same]))) > 0:
				best[same] = w
			}
		}
	}
	slices.Reverse(best)
	slices.SortStableFunc(best, func(a, b witness) int { return b.Time.Compare(a.Time) })
	for _, w := range best {
		next, command := w.remedy()
		if w.User == "" && command != "" {
			next = "To see which client it was, run diskvctl status as a user with the permission +client|list.\n" + next
		}
		j.find(MassDeletion, w.describe(j.Name), next).Command = command
	}
}

// merit ranks a member as the source of an undo.
func (j *judge) merit(w witness) int {
	switch {
	case w.KeptFrom == "":
		return 0
	case w.KeptFrom != w.First:
		return 1
	case w.member != j.Leader:
		return 2
	}
	return 3
}

// describe says who has deleted what, as far as the observer may know.
func (d *Deletion) describe(group string) string {
	who, how, keys := "a client", "", fmt.Sprint(d.Keys, " keys")
	if d.User != "" {
		who = "user " + groupopt.Show(strings.ToValidUTF8(d.User, "?"))
	}
	if d.Client != "" {
		who += " at " + groupopt.Show(d.Client)
	}
	if d.ClientName != "" {
		who += " (" + groupopt.Show(d.ClientName) + ")"
	}
	if d.Command != "" {
		how = " with " + groupopt.Show(d.Command)
	}
	if d.Flushes {
		how = " in several flushes, the last one" + how
	}
	if d.Keys == 1 {
		keys = "1 key"
	}
	if d.Trimmed > 0 {
		keys = "elements with " + bytesize.Format(d.Trimmed) + " from " + keys
	}
	return fmt.Sprintf("%s deleted %s of %s%s on %s", who, keys, group, how, d.Time.UTC().Format("2006-01-02 at 15:04:05 UTC"))
}

// remedy returns the next step, and the command that undoes the deletion. If the member's files have all of it, it
// prefers them to the archive, which may have begun later, and may be out of the observer's reach.
func (w witness) remedy() (next, command string) {
	facts := w.member.Facts
	archived := " at any time"
	if retention := facts.Options.Retention(); retention != 0 {
		archived = " until " + date(w.Time.Add(retention))
	}
	switch {
	case w.KeptFrom == w.First || w.KeptFrom != "" && !facts.Archive.Enabled:
		next = "If that was a mistake, it can be undone until " + date(w.KeptUntil)
		if w.KeptFrom != w.First {
			next += ", except for its first keys"
		}
		if facts.Archive.Enabled {
			next += ". Only if the archive was on before the deletion can it undo all of it" + archived
		}
		return w.offer(next, "diskv://"+w.member.Address, w.KeptFrom)
	case facts.Archive.Enabled:
		location := "" // the status page names the store of the archive to no anonymous visitor
		if w.User != "" {
			location = groupopt.Unquote(facts.Options[groupopt.Archive])
		}
		return w.offer("If that was a mistake, the archive can undo it"+archived, location, w.First)
	}
	return "If that was a mistake, restore a backup. The group has no archive, and has not kept its earlier files: the log of a member has the reason.", ""
}

// offer adds the undo of the writes from one on to a sentence. An observer who may not know all its words gets no command,
// because that would fail or take back too much.
func (w witness) offer(sentence, location, from string) (next, command string) {
	next = sentence + "."
	if location == "" || from != w.Last && (w.User == "" || slices.Contains(w.Patterns, "")) {
		return next + " diskvctl status prints the command for a user with the permissions +client|list and +slowlog|get.", ""
	}
	if w.LeftOut > 0 {
		next += fmt.Sprintf(" That user and host have deleted %d more at about that time. That looks like the work of an application, so the"+
			" undo leaves it out: diskvlog history lists it.", w.LeftOut)
		if from != w.Last && len(w.Patterns) > 0 {
			next += " The plan names what may be the rest of the mistake, and prints a command that includes it."
		}
	}
	if from != w.Last && !w.Flushes {
		next += w.doubt()
		if len(w.Patterns) > 1 {
			next += " Remove each --deleted whose keys had to go."
		}
	}
	return next + " This shows the plan, and --yes applies it:", w.undo(location, from)
}

// doubt says which rightful deletions the undo of several writes would take back too. A connection that only deletes has none.
func (d *Deletion) doubt() string {
	keys, who := "any keys", "that user and host"
	if len(d.Patterns) > 0 {
		keys = "keys with such names"
	}
	switch {
	case d.Client == "":
		who = "that user"
	case !d.OneConnection || strings.HasSuffix(d.Client, ":0"):
	case d.Deleters:
		return ""
	default:
		who = "that connection"
	}
	return fmt.Sprintf(" diskv cannot tell the mistake from rightful deletions of %s by %s in that time. The undo takes"+
		" those back too, so check its plan.", keys, who)
}

// undo returns the command that reverts the writes from one on.
func (w witness) undo(location, from string) string {
	words := []string{"diskvctl", "--addr", w.member.Address, "undo", "--from", location}
	if groupopt.Unquote(w.member.Facts.Options[groupopt.BackupKey]) != "" {
		words = append(words, "--private-key", "FILE")
	}
	if w.Group != 0 {
		words = append(words, "--group", fmt.Sprint(w.Group))
	}
	if w.Trimmed == 0 {
		words = append(words, "--kind", w.kind())
	}
	if from == w.Last {
		words = append(words, "--slot", from)
	} else {
		words = append(words, "--since", from, "--until", w.Last, "--by", w.User)
		words = append(words, w.clientFlag()...)
		if w.DB != "" {
			words = append(words, "--db", w.DB)
		}
		if w.Deleters {
			words = append(words, "--deleters")
		}
		for _, pattern := range w.Patterns {
			words = append(words, "--deleted", pattern)
		}
	}
	for i, word := range words {
		words[i] = printableWord(word)
	}
	return strings.Join(words, " ")
}

// kind returns the value of --kind, which keeps the other writes of the client out of the undo.
func (d *Deletion) kind() string {
	if d.Flushes {
		return "flush"
	}
	if !d.Removal {
		return "deletion"
	}
	return "removal" // such as GETDEL
}

// printableWord quotes a word for a shell. The name of a user or a key may have control characters, which no terminal must get.
func printableWord(word string) string {
	if utf8.ValidString(word) && !strings.ContainsFunc(word, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return input.ShellWord(word)
	}
	var escaped []byte
	for _, b := range []byte(word) {
		escaped = fmt.Appendf(escaped, `\x%02x`, b)
	}
	return "$'" + string(escaped) + "'"
}

// clientFlag tells the writes of a deletion from other ones of its user, as exactly as it can.
func (d *Deletion) clientFlag() []string {
	switch port := strings.LastIndexByte(d.Client, ':'); {
	case port < 0:
		return nil
	case d.OneConnection && (d.Client[port:] != ":0" || d.ClientName == ""): // all clients of a Unix socket have one address
		return []string{"--client", d.Client}
	default:
		return []string{"--client", strings.Trim(d.Client[:port], "[]") + "/" + d.ClientName}
	}
}
