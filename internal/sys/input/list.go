package input

import (
	"errors"
	"slices"
	"strings"
)

// Addresses reads a list of addresses, and returns it with only commas between them. Blanks and
// semicolons separate too, except in the path of a unix socket. Empty elements remain, because
// a list that silently loses a member describes another group.
func Addresses(s string) (string, error) {
	var all []string
	for element := range strings.SplitSeq(Clean(s), ",") {
		element = Clean(element)
		if element == "" || strings.HasPrefix(element, "unix:") {
			all = append(all, element)
			continue
		}
		for address := range strings.FieldsFuncSeq(element, func(r rune) bool { return r == ';' || isBlank(r) }) {
			all = append(all, Clean(address))
		}
	}
	if slices.ContainsFunc(all, hasLogin) {
		return "", errors.New("must have only addresses, as host:port or unix:/path, without a scheme, user, password or option")
	}
	stray := func(a string) bool {
		return !strings.HasPrefix(a, "unix:") && strings.ContainsAny(a, `#$/"'“”‘’`)
	}
	if slices.ContainsFunc(all, stray) {
		return "", errors.New("must have only addresses, as host:port or unix:/path, without a scheme, comment, variable or stray quote")
	}
	return strings.Join(all, ","), nil
}

// hasLogin reports whether an address is a URL or a connection string with a login. The path of a socket may have any sign.
func hasLogin(address string) bool {
	if strings.HasPrefix(address, "unix:") && !strings.HasPrefix(address, "unix://") {
		return passwordOption.MatchString(address)
	}
	return strings.ContainsAny(address, "@=")
}
