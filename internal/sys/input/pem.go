package input

import (
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

var (
	// boundary matches the first or the last line of a block, unless it is in a comment.
	boundary      = regexp.MustCompile(`^([^#].*)?-----(BEGIN|END) `)
	wholeBoundary = regexp.MustCompile(`^-----(BEGIN|END) [^-]+-----$`)
)

// PEM returns the text of a PEM file for encoding/pem. It refuses a block that shares a line with other text,
// which that package would skip silently.
func PEM(content []byte) ([]byte, error) {
	all, err := Lines(string(content))
	if err != nil {
		return nil, err
	}
	for i, line := range all {
		if boundary.MatchString(line) && !wholeBoundary.MatchString(line) {
			return nil, fmt.Errorf("line %d has other text beside -----BEGIN or -----END: give each of them a line of its own, without quotes or \\n", i+1)
		}
	}
	return []byte(strings.Join(all, "\n")), nil
}

// CheckPEM returns the first fault in a result of [PEM]. The standard library skips
// damaged blocks silently.
func CheckPEM(text []byte) error {
	blocks := strings.Split("\n"+string(text), "\n-----BEGIN ")[1:]
	if len(blocks) == 0 {
		return errors.New("no line begins with -----BEGIN: convert DER or PKCS #12 to PEM with openssl")
	}
	for i, rest := range blocks {
		switch block, _ := pem.Decode([]byte("-----BEGIN " + rest)); {
		case block == nil:
			return fmt.Errorf("PEM block %d is damaged or cut off: copy the file again", i+1)
		case strings.HasPrefix(block.Type, "ENCRYPTED") || block.Headers["DEK-Info"] != "":
			return errors.New("the key is encrypted: remove its passphrase with openssl pkey")
		}
	}
	return nil
}
