package input

import (
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// flatBlock matches a block on one line, as forms and variables leave it.
var flatBlock = regexp.MustCompile(`(-----BEGIN [A-Z0-9 ]+-----)([^-]+)(-----END [A-Z0-9 ]+-----)`)

// debris removes the mark of a second file, and the line ends that JSON has escaped.
var debris = strings.NewReplacer(byteOrderMark, "", `\r`, "", `\n`, " ")

// PEM returns the content of a PEM file in the form that encoding/pem reads. It mends the
// encoding, line ends, indentation, and the seams of concatenated files.
func PEM(content []byte) []byte {
	var out strings.Builder
	for _, line := range lines(Clean(decode(string(content)))) {
		if strings.HasPrefix(line, "#") {
			continue // an authority in a comment must stay distrusted
		}
		line = debris.Replace(Clean(line))
		line = strings.ReplaceAll(flatBlock.ReplaceAllString(line, "\n$1\n$2\n$3\n"), "----------BEGIN", "-----\n-----BEGIN")
		out.WriteString(line + "\n")
	}
	return []byte(out.String())
}

// CheckPEM returns the first fault in the content of a PEM file. The standard library skips
// damaged blocks silently.
func CheckPEM(content []byte) error {
	blocks := strings.Split("\n"+string(PEM(content)), "\n-----BEGIN ")[1:]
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
