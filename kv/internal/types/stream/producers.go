package stream

import (
	"cmp"
	"fmt"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/kv/internal/command"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// The commands of idempotent producers; package stream explains their rows. A message counts as forgotten as
// soon as it leaves the window. Its rows leave with later messages.

// idempotence is the option IDMP or IDMPAUTO of XADD. The zero value is none.
type idempotence struct {
	producer []byte
	iid      []byte // nil: it follows from the content
}

// namesProducer reports whether the next option of XADD is one of these.
func namesProducer(c *command.Call, p *value.Options) bool {
	return p.Left() > 1 && p.Is("IDMPAUTO") && (c.Checking() || c.Spend(work.ID)) || p.Left() > 2 && p.Is("IDMP")
}

// parse reads the option that namesProducer has found.
func (o *idempotence) parse(p *value.Options) {
	p.Require(o.producer == nil, command.ErrSyntax+", IDMP/IDMPAUTO specified multiple times")
	if p.Flag("IDMPAUTO") {
		o.producer = p.Bytes()
		p.Require(len(o.producer) > 0, command.ErrSyntax+", IDMPAUTO requires a non-empty producer ID")
		return
	}
	p.Skip(1)
	o.producer, o.iid = p.Bytes(), p.Bytes()
	p.Require(len(o.producer) > 0, command.ErrSyntax+", IDMP requires a non-empty producer ID")
	p.Require(len(o.iid) > 0, command.ErrSyntax+", IDMP requires a non-empty idempotent ID")
}

// producers is the draft of a stream with its window.
type producers struct {
	*streamDraft
	stream.Window
	stored bool // the stream has the row of its window
}

// producers gives a stream without a window that of the group's settings.
func (s *streamDraft) producers() *producers {
	if _, value, found := s.Search(stream.WindowKey); found {
		return &producers{s, stream.ReadWindow(value), true}
	}
	return &producers{streamDraft: s, Window: stream.Window{Duration: s.C.Settings.IdmpDuration, Messages: s.C.Settings.IdmpMessages}}
}

func (p *producers) oldest() stream.ID { return p.Oldest(presentDate(p.C)) }

// find returns the stored message with the names of m, and whether the window still has it.
func (p *producers) find(m stream.Message) (_ stream.Message, stored, live bool) {
	p.C.Spend(len(m.Producer) + len(m.IID))
	key := m.Key()
	_, id, stored := p.Search(key)
	m = stream.ReadMessage(seq.Entry{Key: key, Value: id})
	return m, stored, stored && !m.ID.Less(p.oldest())
}

func (p *producers) forget(m stream.Message) {
	for _, row := range m.Rows() {
		p.C.Spend(row.Size())
		p.removeRow(row.Key)
	}
}

// forgottenPerMessage is the number of expired messages that a new one removes, so removal keeps up.
const forgottenPerMessage = 2

// remember adds a message, in place of an earlier one with the same names.
func (p *producers) remember(m stream.Message) {
	if earlier, stored, _ := p.find(m); stored {
		p.forget(earlier)
	}
	for range forgottenPerMessage {
		if all := p.table(stream.MessagesByAge); all.Len() > 0 {
			if first := stream.ReadMessage(p.At(all.from)); first.ID.Less(p.oldest()) {
				p.forget(first)
			}
		}
	}
	if own := p.table(stream.ProducedBy(m.Producer)); int64(own.Len()) >= p.Messages {
		p.forget(stream.ReadMessage(p.At(own.from)))
	}
	for _, row := range m.Rows() {
		if p.C.Spend(work.Entry+row.Size()) && p.C.Budget.Hold(2*row.Size()) {
			p.putRow(row)
		}
	}
	p.Added = stream.Increment(p.Added)
	p.putRow(p.Row())
}

// repeats reports whether XADD repeats a message, and then answers with its ID. A source has decided that
// already, by a clock of its own: it leaves the ID of a repetition open, and of no other message.
func (p *producers) repeats(m stream.Message, open bool) bool {
	earlier, _, live := p.find(m)
	if !open || !live && !p.C.FromSource {
		return false
	}
	if p.Existed {
		p.Duplicates = stream.Increment(p.Duplicates)
		p.InPlace()
		p.putRow(p.Row())
		p.Save()
	}
	replyID(p.C, earlier.ID)
	return true
}

// message returns the names of the message that XADD adds.
func (o *idempotence) message(c *command.Call, fields [][]byte) stream.Message {
	m := stream.Message{Producer: o.producer, IID: o.iid}
	if m.IID == nil && c.Spend(work.Step*len(fields)) {
		m.IID = stream.ContentIID(fields, c.Spend)
	}
	return m
}

// describe appends the six pairs of XINFO STREAM.
func (p *producers) describe() {
	c, all, active := p.C, p.table(stream.AllProduced), 0
	for ; all.Len() > 0 && c.Going(); all.to = p.table(stream.ProducedBy(stream.ReadMessage(p.At(all.to - 1)).Producer)).from {
		if newest := stream.ReadMessage(p.At(all.to - 1)); c.Spend(len(newest.Producer)) && !newest.ID.Less(p.oldest()) {
			active++
		}
	}
	first, _, _ := p.Search(stream.MessagesByAge.Key(p.oldest()))
	counter(label(c, "idmp-duration"), p.Duration, true)
	counter(label(c, "idmp-maxsize"), p.Messages, true)
	label(c, "pids-tracked").Number(active)
	label(c, "iids-tracked").Number(p.Len() - first)
	counter(label(c, "iids-added"), p.Added, true)
	counter(label(c, "iids-duplicates"), p.Duplicates, true)
}

// parseWindow parses the options of XCFGSET. An absent one is 0.
func parseWindow(c *command.Call) (duration, messages int64, ok bool) {
	p := value.OptionsFrom(c, 2)
	read := func(setting *int64, name string, most int64, unit string) {
		p.Require(*setting == 0, "ERR "+name+" specified multiple times")
		*setting = p.Integer()
		if *setting < 1 || *setting > most {
			p.Fail(fmt.Sprintf("ERR %s must be between 1 and %d %s", name, most, unit))
		}
	}
	for p.More() {
		switch {
		case p.Paid("IDMP-DURATION"):
			read(&duration, "IDMP-DURATION", stream.MaxDuration, "seconds")
		case p.Paid("IDMP-MAXSIZE"):
			read(&messages, "IDMP-MAXSIZE", stream.MaxMessages, "entries")
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	p.Require(len(c.Args) > 2, "ERR At least one parameter must be specified")
	return duration, messages, p.OK()
}

// xcfgSet implements XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]. A change forgets all messages.
func xcfgSet(c *command.Call) {
	s := existingStream(c, command.ErrNoSuchKey)
	if s == nil {
		return
	}
	duration, messages, ok := parseWindow(c)
	if !ok {
		return
	}
	p := s.producers()
	next := p.Window
	next.Duration, next.Messages = cmp.Or(duration, p.Duration), cmp.Or(messages, p.Messages)
	if next != p.Window || !p.stored {
		first, _, _ := s.Search(stream.WindowKey)
		s.Splice(first, s.Len(), next.Row())
		s.Save()
	}
	c.OK()
}

// xidmpRecord implements XIDMPRECORD key producer iid id [KEEPREF], with which append-only files and imports
// rebuild the messages of a stream. KEEPREF permits a deleted entry, as in XCLAIM.
func xidmpRecord(c *command.Call) {
	keeps := len(c.Args) == 6 && command.Is(c.Args[5], "KEEPREF")
	if len(c.Args) > 5 && !keeps {
		c.Fail(command.WrongArguments(c.Spec.Name))
		return
	}
	id, ok := streamID(c, c.Args[4], 0)
	if !ok {
		return
	}
	s := existingStream(c, command.ErrNoSuchKey)
	if s == nil {
		return
	}
	p, m := s.producers(), stream.Message{Producer: c.Args[2], IID: c.Args[3], ID: id}
	_, exists := s.entry(id)
	switch earlier, _, live := p.find(m); {
	case len(m.Producer) == 0:
		c.Fail("ERR producer ID must be non-empty")
	case len(m.IID) == 0:
		c.Fail("ERR idempotent ID must be non-empty")
	case !exists && !keeps && !c.FromSource:
		c.Fail("ERR No such message in stream")
	case live && earlier.ID == id:
		c.OK()
	case live && !c.FromSource:
		c.Fail("ERR IID already exists for this producer with a different stream ID")
	default:
		p.remember(m)
		s.Save()
		c.OK()
	}
}
