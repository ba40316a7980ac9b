package inspect

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"diskv/datadir"
	"diskv/datadir/internal/valuefile"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/snapshot"
	"diskv/wal"
)

// Fault describes one violation that the package found.
type Fault struct {
	// File is the path of the faulty file. Other is the second file if two files contradict
	// each other.
	File  string `json:"file"`
	Other string `json:"other,omitempty"`
	// Index is the number of the record in the log, or 0 if it is unknown or the fault is
	// not in a record. Offset is the position in the file, in bytes.
	Index  uint64 `json:"index,omitempty"`
	Offset int64  `json:"offset"`
	// Slot is the affected slot, or 0.
	Slot uint64 `json:"slot,omitempty"`
	// Reason describes the fault, and Remedy the next step for the operator.
	Reason string `json:"reason"`
	Remedy string `json:"remedy"`
	// Keys are those of a snapshot whose values are damaged, in any of its value files.
	Keys *List[Key] `json:"keys,omitempty"`
	// Hex is a hex dump of the bytes around Offset, if there are any.
	Hex string `json:"hex,omitempty"`
}

// Error describes the fault in one line, without the hex dump.
func (f *Fault) Error() string {
	place := f.File
	if f.Other != "" {
		place += " and " + f.Other
	}
	if f.Index != 0 {
		place += fmt.Sprintf(", record %d", f.Index)
	}
	if f.Offset != 0 || f.Index != 0 {
		place += fmt.Sprintf(", offset %d", f.Offset)
	}
	if f.Slot != 0 {
		place += fmt.Sprintf(", slot %d", f.Slot)
	}
	return fmt.Sprintf("%s: %s; %s", place, f.Reason, f.Remedy)
}

// faultOf converts an error about damage to a Fault. A newer format is not damage.
func faultOf(err error) (*Fault, bool) {
	var fault *Fault
	var stray *fs.PathError
	var inLog *wal.CorruptionError
	var inSnapshot *snapshot.CorruptionError
	var inValues *valuefile.CorruptionError
	switch {
	case errors.As(err, &fault):
		return fault, true
	case errors.Is(err, wal.ErrStray) && errors.As(err, &stray):
		return &Fault{File: stray.Path, Reason: "a stray file has a name that is reserved for the log", Remedy: "move it out of the data directory"}, true
	case errors.As(err, &inValues):
		return &Fault{File: inValues.File, Offset: inValues.Offset, Reason: inValues.Reason}, true
	case errors.As(err, &inLog):
		return &Fault{File: inLog.File, Index: inLog.Index, Offset: inLog.Offset, Reason: inLog.Reason}, true
	case errors.As(err, &inSnapshot):
		return &Fault{File: inSnapshot.File, Offset: inSnapshot.Offset, Reason: inSnapshot.Reason}, true
	case vfs.Unreadable(err) != "":
		return &Fault{File: vfs.Unreadable(err), Reason: "the disk cannot read the file: " + err.Error()}, true
	}
	return nil, false
}

// explain adds the remedy and the hex dump to a fault in this directory.
func (d *Directory) explain(f *Fault) *Fault {
	switch {
	case f.Remedy != "":
	case strings.HasSuffix(f.File, valuefile.Suffix):
		f.Remedy = d.valueRemedy()
	case d.Path != "" && strings.HasPrefix(f.File, d.file("wal")) && datadir.OnlyUndoDamaged(d.Path):
		f.Remedy = "start the member normally: this part of the log serves only the undo of a mass deletion, so it is set aside, and no data is lost"
	case d.Path != "" && f.File == filepath.Join(d.file("wal"), "MANIFEST") && d.Identity.Alone() && d.Identity.Service == paxos.ServicePlain:
		f.Remedy = "the records are readable without this file, but nothing proves that the newest ones are there: see diskvlog repair " + d.Path
	default:
		f.Remedy = d.remedy()
	}
	if f.Hex == "" {
		f.Hex = hexView(f.File, f.Offset)
	}
	return f
}

// explainError is explain for an error about damage. It returns other errors unchanged.
func (d *Directory) explainError(err error) error {
	if f, ok := faultOf(err); ok {
		return d.explain(f)
	}
	return err
}

// remedy returns the next step after damage to durable data.
func (d *Directory) remedy() string {
	id := d.Identity
	switch {
	case datadir.ReadPlace(nil, d.Path).Last():
		return "the only voter of a group refuses to start with this damage: restore the whole directory from a backup; diskvlog repair shows the last resort"
	case id.Size > 1 || id.Shared:
		return fmt.Sprintf("start member %d of group %d normally: it quarantines its data and recovers from the other members (docs/troubleshooting.md#a-lost-disk)",
			id.Index, id.Group)
	case id.Alone():
		return "a single node refuses to start with this damage: restore the whole directory from a backup; diskvlog repair shows how to go on with the readable records"
	}
	return "a member of a group: start it normally, and it recovers from the others; a single node: restore the whole directory from a backup"
}

// suspectRemedy returns the next step after a suspect end. An empty string means the same
// step as after damage.
func (d *Directory) suspectRemedy() string {
	if id := d.Identity; !id.Alone() || id.Service != paxos.ServicePlain {
		return ""
	}
	return "a single node refuses to start with this damage: restore the whole directory from a backup, or accept the loss: diskvlog repair --accept-torn-tail " + d.Path
}

const (
	hexLine   = 16
	hexBefore = 3 // lines
	hexAfter  = 6 // lines
)

// hexView returns a hex dump of the bytes around an offset, with a mark at its line. For an
// unreadable file it returns an empty string.
func hexView(file string, offset int64) string {
	at := max(offset, 0) / hexLine * hexLine
	from := max(at-hexBefore*hexLine, 0)
	b, err := readAt(file, from, at+hexAfter*hexLine-from)
	if err != nil {
		return ""
	}
	var out strings.Builder
	for i := 0; i < len(b); i += hexLine {
		line := b[i:min(i+hexLine, len(b))]
		mark := ' '
		if from+int64(i) == at {
			mark = '>'
		}
		fmt.Fprintf(&out, "%c %08x%s", mark, from+int64(i), strings.TrimPrefix(hex.Dump(line), "00000000"))
	}
	if offset >= from+int64(len(b)) {
		fmt.Fprintf(&out, "> %08x  (end of the file)\n", from+int64(len(b)))
	}
	return out.String()
}
