package oncall

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"diskv/internal/state/census"
)

// ListSetting names the keys whose lengths are metrics.
const ListSetting = "metrics-keys"

// mostListed bounds the series that the setting adds to a scrape.
const mostListed = 100

// ParseList returns the keys of that setting, such as "celery, db2=queue:default", or what is wrong with it.
func ParseList(text string) (keys []census.ID, wrong string) {
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		id := parseListed(word)
		if strings.HasSuffix(id.Name, "*") {
			return nil, fmt.Sprintf("%.80q looks like a pattern: list each key by its name", word)
		}
		if !slices.Contains(keys, id) {
			keys = append(keys, id)
		}
		if len(keys) > mostListed {
			return nil, fmt.Sprintf("it lists more than %d keys", mostListed)
		}
	}
	return keys, ""
}

func parseListed(word string) census.ID {
	before, name, hasDatabase := strings.Cut(word, "=")
	digits, named := strings.CutPrefix(before, "db")
	db, err := strconv.ParseUint(digits, 10, 8)
	if !hasDatabase || !named || err != nil {
		return census.ID{Name: word}
	}
	return census.ID{DB: int(db), Name: name}
}
