// Package bytesize prints numbers of bytes for people. Its rounding may change with its library, so no logged result may use it.
package bytesize

import "github.com/dustin/go-humanize"

// Format returns a size such as "620 B", "4.8 MiB" or "21 GiB". A negative one counts as 0.
func Format(bytes int64) string { return humanize.IBytes(uint64(max(bytes, 0))) }

// AtLeast is [Format], but rounds up. It is for advice: raising a limit by the printed size must suffice.
func AtLeast(bytes int64) string {
	for up := uint64(max(bytes, 0)); ; up += up/1024 + 1 { // a step is too small to skip a printed size
		text := humanize.IBytes(up)
		if printed, err := humanize.ParseBytes(text); err != nil || printed >= uint64(max(bytes, 0)) {
			return text
		}
	}
}
