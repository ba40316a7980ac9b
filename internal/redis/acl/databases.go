package acl

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
)

// databases are the databases of a selector, as in Valkey 9.1. The zero value allows all.
type databases struct {
	limited bool
	numbers []int // ascending; no edit changes the array
}

const errDatabase = "The provided database ID is out of range"

// IsDatabaseRule reports whether a rule outside parentheses is about databases.
func IsDatabaseRule(rule string) bool {
	word := lower(rule[:min(len(rule), len("resetdbs")+1)])
	return word == "alldbs" || word == "resetdbs" || strings.HasPrefix(word, "db=")
}

// apply is like [User.apply], for a database rule in lower case.
func (d *databases) apply(rule string) string {
	list, listed := strings.CutPrefix(rule, "db=")
	if !listed {
		*d = databases{limited: rule == "resetdbs"}
		return ""
	}
	var numbers []int
	for text := range strings.SplitSeq(list, ",") {
		n, err := strconv.ParseInt(text, 10, 64)
		switch {
		case errors.Is(err, strconv.ErrSyntax):
			return errSyntax
		case n < 0 || n > math.MaxInt32:
			return errDatabase
		}
		numbers = append(numbers, int(n))
	}
	slices.Sort(numbers)
	*d = databases{limited: true, numbers: slices.Compact(numbers)}
	return ""
}

func (d *databases) has(number int) bool {
	_, found := slices.BinarySearch(d.numbers, number)
	return found
}

// lacks returns the position of the first of the request's Databases that is forbidden. For any
// other forbidden database it returns their number.
func (d *databases) lacks(r *Request) (at int, forbidden bool) {
	if !d.limited {
		return 0, false
	}
	for i, number := range r.Databases {
		if !d.has(number) {
			return i, true
		}
	}
	return len(r.Databases), r.AllDatabases || r.UsesDB && !d.has(r.DB)
}

// rules returns nothing for all databases, so that older servers can read the user.
func (d *databases) rules() []string {
	switch {
	case !d.limited:
		return nil
	case len(d.numbers) == 0:
		return []string{"resetdbs"}
	}
	return []string{d.String()}
}

// String returns the field of ACL GETUSER.
func (d *databases) String() string {
	switch {
	case !d.limited:
		return "alldbs"
	case len(d.numbers) == 0:
		return ""
	}
	var texts []string
	for _, n := range d.numbers {
		texts = append(texts, strconv.Itoa(n))
	}
	return "db=" + strings.Join(texts, ",")
}
