package conf

import (
	"errors"
	"fmt"
)

// Problems collects the faults of files, so that one reading finds all. As an error it shows the first one.
type Problems []error

// Add adds an error unless it is nil. It takes other Problems apart.
func (p *Problems) Add(err error) {
	if more, ok := errors.AsType[Problems](err); ok {
		*p = append(*p, more...)
	} else if err != nil {
		*p = append(*p, err)
	}
}

// Err returns nil, the only problem, or all of them.
func (p Problems) Err() error {
	switch len(p) {
	case 0:
		return nil
	case 1:
		return p[0]
	}
	return p
}

func (p Problems) Error() string {
	return fmt.Sprintf("%v (diskvd --check lists this problem and %d more)", p[0], len(p)-1)
}

// Unwrap returns the problems.
func (p Problems) Unwrap() []error { return p }
