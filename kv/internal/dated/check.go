package dated

import (
	"bytes"
	"encoding/binary"
	"errors"

	"diskv/internal/seq"
)

// CheckEntry checks an entry of a sorted sequence. It refers only to earlier entries.
func CheckEntry(entries *seq.Seq, e seq.Entry) error {
	switch {
	case len(e.Key) < hashBytes || string(e.Key) == lastHash:
		return errors.New("has a wrong hash")
	case bytes.Compare(e.Key, []byte(nameSection)) < 0:
		if !bytes.Equal(e.Key, fieldKeyOf(Name(e))) {
			return errors.New("has a wrong hash")
		}
	case bytes.HasPrefix(e.Key, []byte(nameSection)):
		if _, _, found := entries.Search(fieldKeyOf(e.Key[sectionBytes:])); !found || len(e.Value) != stampBytes {
			return errors.New("is not the date of a field")
		}
	case isTimeRow(e):
		_, stamp, _ := entries.Search(NameKey(e.Key[sectionBytes+stampBytes:]))
		if !bytes.Equal(stamp, e.Key[sectionBytes:][:stampBytes]) || len(e.Value) > 0 {
			return errors.New("disagrees with the date of its field")
		}
	default:
		shift, _ := binary.Varint(e.Value)
		if string(e.Key) != endKey || shift < -maxShift || shift > maxShift || !bytes.Equal(e.Value, endRow(shift).Value) {
			return errors.New("is no row of a hash with dates")
		}
	}
	return nil
}

// CheckEnd checks a whole sequence whose entries have passed [CheckEntry].
func CheckEnd(entries *seq.Seq) error {
	if First(entries) == 0 {
		return errors.New("the dates of the fields are missing")
	}
	// Each row of time has a row of its own among the names, so equal numbers leave none over.
	names, _, _ := entries.Search([]byte(nameSection))
	times, _, _ := entries.Search([]byte(timeSection))
	if times-names != entries.Len()-1-times {
		return errors.New("a date is missing in the order of time")
	}
	return nil
}
