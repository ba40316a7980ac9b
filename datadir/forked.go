package datadir

import (
	"cmp"
	"fmt"
)

// ForkedError reports a single node that is an old copy, and may have writes that its group lacks. Only
// an operator can choose between the two histories, so another start cannot help.
type ForkedError struct {
	Dir    string
	Reason string // names the members of the group, if they are known
}

func (e *ForkedError) Error() string {
	return fmt.Sprintf("%s. Data directory %s may have writes that the group lacks, so it stays as it is (diskvlog dump shows them)."+
		" To go on with the group, move the directory away, and start with --join. To go on with this copy, switch the others off,"+
		" and run diskvlog recover --force-new-group --dir %s --out new-group.snap", e.Reason, e.Dir, e.Dir)
}

// MarkForked keeps an old copy from serving again, also while its group is out of reach. It returns the
// [ForkedError] of all later starts.
func (d *Dir) MarkForked(reason string) error {
	p := *cmp.Or(d.Place(), placeOf(d.Identity()))
	p.Forked = reason
	if err := d.storePlace(&p); err != nil {
		d.o.Logger.Warn("the next start must learn from the group again that this node is an old copy", "error", err)
	}
	return &ForkedError{d.o.Path, reason}
}
