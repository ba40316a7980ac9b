package upstream

// Link numbers the steps of one link, and gathers the units of the next step.
type Link struct {
	Number uint64 // one above the link that its Claim has named
	// MaxValue and Databases are stamped on every step.
	MaxValue  uint32
	Databases uint8

	steps uint64
	units []byte // encoded
}

// retainedBytes bounds the memory that a link keeps between two steps.
const retainedBytes = 1 << 20

// Claim returns the command that begins the link.
func (l *Link) Claim() []byte { return (&Step{Kind: Claim, Link: l.Number - 1}).Encode(nil) }

// Add copies a unit for the next step, which must be a Load or an Apply.
func (l *Link) Add(u *Unit) { l.units = u.Append(l.units) }

// Gathered returns the bytes of the units that wait for a step.
func (l *Link) Gathered() int { return len(l.units) }

// Next returns the command for the next step, with the gathered units.
func (l *Link) Next(s Step) []byte {
	l.steps++
	s.Link = l.Number
	s.Number = l.steps
	s.MaxValue = l.MaxValue
	s.Databases = l.Databases
	command := s.Encode(l.units)
	l.Discard()
	return command
}

// Discard drops the gathered units.
func (l *Link) Discard() {
	l.units = l.units[:0]
	if cap(l.units) > retainedBytes {
		l.units = nil
	}
}
