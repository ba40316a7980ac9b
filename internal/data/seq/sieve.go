package seq

// Sieve spares the search for a repeated name among the few of a small collection, which compares all pairs. It has a
// bit for each of 64 classes of names. The zero value is empty.
type Sieve uint64

// Add adds a name, and returns false if it is certainly new.
func (s *Sieve) Add(name []byte) (maybeSeen bool) {
	class := uint(len(name))
	if n := len(name); n > 0 {
		class += uint(name[n-1]) + 11*uint(name[n/2]) + 23*uint(name[0])
	}
	bit := Sieve(1) << (class % 64)
	maybeSeen = *s&bit != 0
	*s |= bit
	return maybeSeen
}
