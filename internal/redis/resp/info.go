package resp

import "strings"

// InfoFields returns the lines name:value of a reply to INFO.
func InfoFields(info []byte) map[string]string {
	fields := map[string]string{}
	for line := range strings.Lines(string(info)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	return fields
}
