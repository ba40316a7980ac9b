package sim

import (
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv"
)

// An archivist stores records, and later takes each one out with a read and a deletion in one pipeline. If that read fails and the
// deletion runs, the record is lost. Archivists talk to a member (archives_direct.go) or to the proxy. They check these rules:
//
//   - No deletion succeeds after the read before it has failed. Its outcome may be unknown.
//   - A record stays until a deletion may have run: each read returns it whole, and it exists at the end.
//   - A record does not exist if the write that should store it was refused.

const (
	// largeRecord is too large for a reply that a session keeps without holding it.
	largeRecord = kv.MaxSessionReply + 50
	// smallRecord is the largest size of the others.
	smallRecord = 100
	// maxRecords bounds the records of one archivist, and so the size of snapshots.
	maxRecords = 3
	// readFailure is the error of a query for which its member lacks working memory.
	readFailure = "-OOM the member has no memory for this read\r\n"
	// readFailures is the share of the queries that get it.
	readFailures = 0.15
)

// archive has the records of a run.
type archive struct {
	w       *group
	dice    dice
	largest int // size of a record
	records []*record
}

// record is a string of zeros that ends with its key.
type record struct {
	key  string
	size int

	stored    bool // a write has stored it, and no deletion has succeeded
	uncertain bool // a write with an unknown outcome may run at any time
	busy      bool // a pipeline with it is under way
	unread    bool // its last read has failed
}

// exchange is a command of a pipeline, and the check of its reply.
type exchange struct {
	words []string
	check func(resp.Value)
}

// archivist draws the pipelines of one client.
type archivist struct {
	*archive
	transacts bool // some of its deletions are transactions
	own       []*record
}

// startArchive gives some light runs an archive, and an archivist that talks to the members.
func (w *group) startArchive() {
	d, share := w.newDice(910), 0.25
	if w.aboutProxy {
		share = 0.6
	}
	if !w.light || w.changes || !d.chance(share) {
		return
	}
	w.archive = &archive{w: w, dice: d, largest: largeRecord}
	if w.eviction.limit != 0 { // the memory limit of a cache has a few KiB
		w.archive.largest = smallRecord
	}
	w.runArchivist(&archivist{archive: w.archive})
}

func (a *archive) newRecord(size int) *record {
	r := &record{key: string(keyRecord) + strconv.Itoa(len(a.records)), size: size}
	a.records = append(a.records, r)
	return r
}

func (a *archive) drawSize() int {
	if a.dice.chance(0.3) {
		return a.largest
	}
	return smallRecord - a.dice.IntN(smallRecord-8)
}

// draw returns the next pipeline. It stores new records, and takes most records out.
func (a *archivist) draw() (commands []exchange) {
	for len(a.own) < maxRecords && (len(a.own) == 0 || a.dice.chance(0.7)) {
		r := a.newRecord(a.drawSize())
		a.own = append(a.own, r)
		commands = append(commands, a.store(r))
	}
	for _, r := range a.own {
		if len(commands) == 0 || a.dice.chance(0.7) {
			commands = append(commands, a.takeOut(r)...)
		}
	}
	return commands
}

// store returns the write of a new record. The command is short, so that a large record needs no pieces.
func (a *archive) store(r *record) exchange {
	return exchange{[]string{"SETRANGE", r.key, strconv.Itoa(r.size - len(r.key)), r.key}, func(reply resp.Value) {
		r.stored = reply.Err() == nil
		r.uncertain = mayHaveRun(reply)
	}}
}

// takeOut returns the read and the deletion of a record.
func (a *archivist) takeOut(r *record) []exchange {
	r.busy = true
	reads := [][]string{{"GET", r.key}, {"MGET", r.key}, {"GETRANGE", r.key, "0", "-1"}}
	read := exchange{reads[a.dice.IntN(len(reads))], func(reply resp.Value) { a.checkRead(r, reply) }}
	deleted := func(reply resp.Value) { a.checkDeletion(r, reply) }
	if a.transacts && a.dice.chance(0.3) {
		return []exchange{read, {[]string{"MULTI"}, ignore}, {[]string{"DEL", r.key}, ignore}, {[]string{"EXEC"}, deleted}}
	}
	return []exchange{read, {[]string{"DEL", r.key}, deleted}}
}

// mayHaveRun reports whether the reply to a write is an error that does not rule out its execution.
func mayHaveRun(reply resp.Value) bool { return isUnknown(reply) || isNotKept(reply) }

// paddingBytes returns the bytes that an operation stores beyond those of its command.
func (o *operation) paddingBytes() int64 {
	if o.key[0] != keyRecord || o.words[0] != "SETRANGE" {
		return 0
	}
	return int64(must(strconv.Atoi(o.words[2])))
}

func (r *record) value() string { return strings.Repeat("\x00", r.size-len(r.key)) + r.key }

// onlyElement returns the reply of the command in a transaction, or for the key of an MGET. Any other reply stays as it is.
func onlyElement(reply resp.Value) resp.Value {
	if len(reply.Elems) == 1 {
		return reply.Elems[0]
	}
	return reply
}

func (a *archive) checkRead(r *record, reply resp.Value) {
	r.unread = reply.Err() != nil
	if r.unread {
		return
	}
	value := onlyElement(reply).Str
	found := len(value) > 0
	if found && string(value) != r.value() || found != r.stored && !r.uncertain {
		a.w.fail("the read of record %s returns %d bytes: %+v", r.key, len(value), *r)
	}
}

func (a *archivist) checkDeletion(r *record, reply resp.Value) {
	r.busy = false
	reply = onlyElement(reply)
	if reply.Err() != nil {
		r.uncertain = r.uncertain || mayHaveRun(reply)
		return
	}
	if r.unread {
		a.w.fail("record %s of %d bytes is deleted unread", r.key, r.size)
	}
	if found := reply.Int == 1; found != r.stored && !r.uncertain {
		a.w.fail("the deletion of record %s returns %d: %+v", r.key, reply.Int, *r)
	}
	r.stored = false
	a.own = slices.DeleteFunc(a.own, func(o *record) bool { return o == r })
}

// finishArchive checks that a group which has recovered has the records that nobody has taken out.
func (w *group) finishArchive() {
	if w.archive == nil {
		return
	}
	reader, exists := w.anyMember(), []string{"EXISTS"}
	for _, r := range w.archive.records {
		if r.stored && !r.uncertain && !r.busy {
			exists = append(exists, r.key)
		}
	}
	if len(exists) == 1 || !reader.runs() || !reader.rep.Numbers() {
		return
	}
	if found := w.mustRead(reader, exists...); int(found.Int) != len(exists)-1 {
		w.fail("only %d of the records %v exist", found.Int, exists[1:])
	}
}

// snapshotCoversArchivists lets a follower send pipelines of archivists and then hear nothing, until the leader has dropped their
// slots. The follower must find the replies to the reads in the snapshot. It is the member of the proxy, if that follows.
func (s *scene) snapshotCoversArchivists() {
	f := s.followers[0]
	if s.proxy != nil {
		i := slices.IndexFunc(s.followers, func(n *node) bool { return addressOf(n) == s.proxy.core.Members().Current() })
		f = s.followers[max(i, 0)]
	}
	s.hushed = true
	if !s.run(f, s.filler(0)) { // registers the origin
		return
	}
	s.deaf[f.id] = true
	answered := false
	s.connect(f, s.archive.roundTrip(), func() { answered = true })
	if s.proxy != nil {
		a := s.proxy.visit(s.archive.roundTrip())
		s.runUntil(s.timeout, func() bool { return a.link != nil && len(a.link.batch) > 1 })
	}
	s.sleep(s.soon())
	if covered := s.coverBySnapshot(); !covered { // the leader waits for the end of the follower's lease
		s.coverBySnapshot()
	}
	s.deaf[f.id] = false
	s.runUntil(4*s.timeout, func() bool { return answered })
}

// roundTrip returns a pipeline that stores a record of the largest size, and takes it out.
func (a *archive) roundTrip() []exchange {
	r := a.newRecord(a.largest)
	return append([]exchange{a.store(r)}, (&archivist{archive: a}).takeOut(r)...)
}
