package inspect

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"diskv/internal/state/groupopt"
	"diskv/internal/state/origin"
	"diskv/internal/state/upstream"
	"diskv/kv"
	"diskv/shard/master"
)

// Command describes one command of a batch.
type Command struct {
	// Name is the name of a client's command, in capitals. A command that moves shards has
	// the name MIGRATION, one of a shardmaster DISKV.SHARDS, the bookkeeping of an origin ORIGIN,
	// a step of the link to a source SOURCE, and a change of the group's options OPTION.
	Name string `json:"name"`
	// Args are the arguments after the name, shortened.
	Args []Text `json:"args,omitempty"`
	// Watched and Commands belong to a transaction, which has no Args. A step has Commands too.
	Watched  []Watched `json:"watched,omitempty"`
	Commands []Command `json:"commands,omitempty"`
	// DB is the database in which the command starts.
	DB uint8 `json:"db,omitempty"`
	// User and Client have sent the command. Both are empty for a command of a member, and Client also if the log lacks it.
	User   string `json:"user,omitempty"`
	Client string `json:"client,omitempty"`
	// Session and Seq identify an exactly-once operation.
	Session string `json:"session,omitempty"`
	Seq     uint64 `json:"seq,omitempty"`
	// Origin names the process of a member that sent the command, and its number there. A group
	// skips a command with a number that it has executed before, or that leaves a gap.
	Origin string `json:"origin,omitempty"`
	// Bytes is the length of the encoded command.
	Bytes int `json:"bytes"`
	// Problem is the decoding error, if any.
	Problem string `json:"problem,omitempty"`

	meaning  string // of the bookkeeping of an origin, for people
	keys     [][]byte
	sweeps   bool // it may remove keys that it does not name
	scripted bool // it runs a script, whose effects only a replay knows
	converts bool // a plain group into a sharded one
	session  kv.SessionID
}

// Watched is a key that a transaction watches.
type Watched struct {
	Key   Text   `json:"key"`
	Since string `json:"since"` // token of the last known change: group-slot[-database]
}

// Text is a byte string for people and for JSON, possibly shortened.
type Text struct {
	bytes    []byte // the visible part
	total    int
	document bool // the bytes are JSON text
}

// MarshalJSON returns an object with text or base64. A shortened Text also has bytes, its
// full length.
func (t Text) MarshalJSON() ([]byte, error) {
	out := map[string]any{"base64": t.bytes}
	if utf8.Valid(t.bytes) {
		out = map[string]any{"text": string(t.bytes)}
	}
	if t.total > len(t.bytes) {
		out["bytes"] = t.total
	}
	return json.Marshal(out)
}

// String quotes ambiguous text, and appends the full length of shortened text.
func (t Text) String() string {
	s := string(t.bytes)
	if t.document && utf8.ValidString(s) {
		s = printableJSON(s)
	} else if s == "" || !utf8.ValidString(s) || strings.ContainsFunc(s, func(r rune) bool { return !strconv.IsPrint(r) || r == ' ' || r == '"' }) {
		s = strconv.Quote(s)
	}
	return s + t.remark()
}

// Quoted is like String, but quotes any text.
func (t Text) Quoted() string { return strconv.Quote(string(t.bytes)) + t.remark() }

func (t Text) remark() string {
	if t.total > len(t.bytes) {
		return fmt.Sprintf("...(%d bytes)", t.total)
	}
	return ""
}

// printableJSON escapes the characters that a terminal might not show. JSON has them only within strings.
func printableJSON(text string) string {
	var b strings.Builder
	for _, r := range text {
		if strconv.IsPrint(r) {
			b.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}

// text shortens b to the visible length without splitting a character.
func (d *describer) text(b []byte) Text {
	n := len(b)
	if d.show >= 0 && n > d.show {
		for n = d.show; n > 0 && n > d.show-utf8.UTFMax && !utf8.RuneStart(b[n]); n-- {
		}
	}
	return Text{bytes: b[:n], total: len(b)}
}

// TextOf shortens bytes to a visible length. A negative one means no limit.
func TextOf(b []byte, show int) Text { return (&describer{show: show}).text(b) }

// words converts generated words to arguments, which are never shortened.
func words(s string) (args []Text) {
	for w := range strings.FieldsSeq(s) {
		args = append(args, Text{bytes: []byte(w), total: len(w)})
	}
	return args
}

// command describes an encoded command.
func (d *describer) command(entry []byte) Command {
	c := Command{Bytes: len(entry)}
	h, encoded, _ := origin.Cut(entry)
	if h.Step.IsFirst() {
		d.run, d.runClient = h, origin.TermsOf(entry).Client.String()
	}
	if h.Step != 0 {
		h.Origin, h.Number = d.run.Origin, d.run.Number
		c.Client = d.runClient
	}
	if h.Origin != 0 {
		c.Origin = describeOrigin(h)
	}
	word := originWords[h.Kind]
	if h.Kind >= origin.Upload {
		encoded, word = d.uploads.follow(h, encoded)
	}
	if word != "" {
		c.Name, c.Args = "ORIGIN", words(word)
		c.meaning = explainOrigin(h, word)
		return c
	}
	if kv.IsMigration(encoded) {
		c.Name = "MIGRATION"
		if h, err := kv.MigrationFormat.Describe(encoded); err != nil {
			c.Problem = err.Error()
		} else {
			c.Args, c.converts = words(describeMigration(&h)), h.Shardmasters != nil
		}
		return c
	}
	if upstream.IsStep(encoded) {
		d.step(&c, encoded)
		return c
	}
	if groupopt.IsEdit(encoded) {
		c.Name = "OPTION"
		if e, err := groupopt.DecodeEdit(encoded); err != nil {
			c.Problem = err.Error()
		} else {
			c.Args = append(words(e.Option.String()), d.text([]byte(e.Value)))
		}
		return c
	}
	cmd, err := kv.DecodeCommand(encoded)
	if err != nil {
		// No command of a shardmaster decodes as a client's command.
		if args, err := master.Words(encoded); err == nil {
			c.Name, c.Args = "DISKV.SHARDS", words(strings.Join(args, " "))
			return c
		}
		c.Name, c.Problem = "?", err.Error()
		return c
	}
	d.name(&c, cmd.Args)
	c.DB, c.Client = cmd.DB, cmp.Or(cmd.Client.String(), c.Client)
	if cmd.User != kv.Member {
		c.User = cmp.Or(cmd.User, "default")
	}
	if cmd.Session.IsValid() {
		c.Session, c.Seq, c.session = cmd.Session.String(), cmd.Seq, cmd.Session
	}
	if spec, ok := kv.Find(cmd.Args); ok {
		c.keys = spec.Keys(cmd.Args)
	}
	return c
}

// originWords name the kinds of an origin's commands that hold no client's command.
var originWords = map[origin.Kind]string{
	origin.Refusal: "refusal", origin.Void: "void", origin.Fence: "fence", origin.Register: "register", origin.Mark: "mark",
}

// explainOrigin says what a command of an origin does, if it holds no client's command. step describes a step of an upload.
func explainOrigin(h origin.Head, step string) string {
	switch h.Kind {
	case origin.Register:
		return fmt.Sprintf("member %d begins to send commands", h.Number)
	case origin.Refusal:
		return "the leader has refused a command"
	case origin.Void:
		return "a member confirms replies, or withdraws a command"
	case origin.Fence:
		return "a member ends the waits of its blocked clients"
	case origin.Mark:
		return "a follower waits for this slot to answer reads"
	default:
		return "a large command in pieces: " + step
	}
}

func describeOrigin(h origin.Head) string {
	switch h.Kind {
	case origin.Register:
		return fmt.Sprintf("%016x member %d", h.Origin, h.Number)
	case origin.Attempt:
		return fmt.Sprintf("%016x wait %d", h.Origin, h.Number)
	case origin.Upload, origin.Piece:
		return fmt.Sprintf("%016x upload %d", h.Origin, h.Number)
	default:
		return fmt.Sprintf("%016x #%d", h.Origin, h.Number)
	}
}

// name describes the name and the arguments of a client's command.
func (d *describer) name(c *Command, args [][]byte) {
	c.Name = strings.ToUpper(string(d.text(args[0]).bytes))
	watched, commands, ok := kv.ReadTransaction(args)
	if !ok {
		c.sweeps = sweeps(args)
		c.scripted = runsScript(args)
		for _, a := range kv.WithoutSecrets(args)[1:] {
			c.Args = append(c.Args, d.text(a))
		}
		return
	}
	for _, w := range watched {
		c.Watched = append(c.Watched, Watched{Key: d.text(w.Key), Since: string(w.Token)})
	}
	for _, command := range commands {
		part := Command{}
		d.name(&part, command)
		c.Commands = append(c.Commands, part)
		c.sweeps = c.sweeps || part.sweeps
		c.scripted = c.scripted || part.scripted
	}
}

// CommandText returns a client's command as a dump shows it, without secrets. It shortens each argument
// to some bytes, and each list of arguments or commands to some elements.
func CommandText(args [][]byte, bytes, elements int) string {
	var c Command
	(&describer{show: bytes}).name(&c, args)
	c.shorten(elements)
	if len(c.Commands) > 0 {
		c.Name = "MULTI" // as its client has sent it
	}
	return c.line(&palette{})
}

func (c *Command) shorten(elements int) {
	c.Watched = nil
	if more := len(c.Args) - elements; more > 1 {
		c.Args = append(c.Args[:elements], words(fmt.Sprintf("...(%d more)", more))...)
	}
	if more := len(c.Commands) - elements; more > 1 {
		c.Commands = append(c.Commands[:elements], Command{Name: fmt.Sprintf("...(%d more)", more)})
	}
	for i := range c.Commands {
		c.Commands[i].shorten(elements)
	}
}

// sweepWord matches the commands that replace whole databases, also in the source of a script.
var sweepWord = regexp.MustCompile(`(?i)flushall|flushdb|swapdb`)

// sweeps reports whether a command may remove keys that it does not name. Only a replay knows what a script does. But
// one without keys has no other way to change any.
func sweeps(args [][]byte) bool {
	switch strings.ToLower(string(args[0])) {
	case "flushall", "flushdb", "swapdb", "ft.drop":
		return true
	case "ft.dropindex":
		return len(args) > 2
	}
	return runsScript(args) && (len(args) > 2 && string(args[2]) == "0" || slices.ContainsFunc(args[1:], sweepWord.Match))
}

func runsScript(args [][]byte) bool {
	return slices.Contains([]string{"eval", "evalsha", "fcall"}, strings.ToLower(string(args[0])))
}

// describeMigration describes a command that moves shards.
func describeMigration(h *kv.MigrationCommand) (s string) {
	switch {
	case h.Name == "shardmasters":
		s = "shardmasters " + strings.Join(h.Shardmasters, ",")
	case h.Name == "convert":
		s = "convert to " + h.Taken.Summary() + " shardmasters " + strings.Join(h.Shardmasters, ",")
	case h.Taken != nil:
		s = "take " + h.Taken.Summary()
		if h.Previous != nil {
			s += fmt.Sprint(" after ", h.Previous.Num)
		}
	case h.Chunk != nil:
		s = fmt.Sprintf("%s config %d from %d %d-bytes", h.Name, h.Config, h.Group, h.ChunkBytes)
		if len(h.Chunk.Start) == 0 {
			s += " first"
		}
		if h.Chunk.Last {
			s += " last"
		}
	case h.Name == "freeze":
		s = fmt.Sprintf("freeze config %d group %d batch %d %d-bytes", h.Config, h.Group, h.Batch, h.BatchBytes)
	case h.Config != 0:
		s = fmt.Sprintf("%s config %d group %d", h.Name, h.Config, h.Group)
	}
	return cmp.Or(s, h.Name)
}
