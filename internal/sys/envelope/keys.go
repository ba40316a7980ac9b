package envelope

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"filippo.io/age"

	"diskv/internal/sys/input"
)

const (
	publicPrefix  = "age1"
	privatePrefix = "AGE-SECRET-KEY-"
	maxKeyFile    = 1 << 20
)

var privateKey = regexp.MustCompile(`(?i)` + privatePrefix + `(PQ-)?1[A-Z0-9]{20,}`)

// pluginKey matches a public key of a plugin, whose name ends with a further 1. A native key has none, unless by a typo.
var pluginKey = regexp.MustCompile(`^` + publicPrefix + `[a-z][a-z0-9+._-]{1,31}1[a-z0-9]{6,}$`)

// otherKind names the kind of a public or private key that age takes, and diskv does not. It is empty for any other text.
func otherKind(text string) string {
	const nativeLength = 62
	mayBeNative := strings.HasPrefix(text, publicPrefix+"pq1") || max(len(text)-nativeLength, nativeLength-len(text)) <= 2
	switch {
	case strings.HasPrefix(text, "AGE-PLUGIN-"), pluginKey.MatchString(text) && !mayBeNative:
		return "a key of an age plugin or a hardware token"
	case strings.HasPrefix(text, "ssh-"), strings.HasPrefix(text, "sk-ssh-"), strings.HasPrefix(text, "ecdsa-sha2-"),
		strings.HasPrefix(text, "-----BEGIN") && strings.HasSuffix(text, "PRIVATE KEY-----"):
		return "an SSH key"
	}
	return ""
}

// PublicKeys are recipients of age, sorted, with commas between them. The private key of any one
// opens an envelope. The empty value means no encryption.
type PublicKeys string

// HasPrivateKey reports whether a text contains a private key, in either case. A file name such as age-secret-key-1.txt is none.
func HasPrivateKey(text string) bool { return privateKey.MatchString(text) }

// ParsePublicKeys reads keys as an operator types them. Its errors never repeat the text, which may be a secret.
func ParsePublicKeys(text string) (PublicKeys, error) {
	if text == "" {
		return "", nil
	}
	if HasPrivateKey(text) {
		return "", errors.New("this is a private key, which members must not have: give the public key, which begins with " + publicPrefix)
	}
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	for i, word := range words {
		_, err := PublicKeys(word).recipients()
		if kind := otherKind(input.Clean(word)); err != nil && kind != "" {
			return "", fmt.Errorf("key %d is %s, which diskv does not support: give a public key of diskvctl backup keygen or age-keygen", i+1, kind)
		}
		if err != nil {
			return "", fmt.Errorf("key %d is no public key of age, or has a typo: give the word beginning with %s that diskvctl backup keygen has printed", i+1, publicPrefix)
		}
	}
	slices.Sort(words)
	keys := PublicKeys(strings.Join(slices.Compact(words), ","))
	if keys == "" { // as from "$OLD,$NEW" with unset variables
		return "", errors.New(`the list has no key: give a public key, or "" to turn encryption off`)
	}
	if _, err := keys.encrypt(io.Discard); err != nil {
		return "", fmt.Errorf("%w: give keys of one kind", err)
	}
	return keys, nil
}

// ID returns a short hash of the keys. It is 0 only for no keys.
func (k PublicKeys) ID() uint64 {
	if k == "" {
		return 0
	}
	sum := sha256.Sum256([]byte(k))
	return max(binary.BigEndian.Uint64(sum[:]), 1)
}

func (k PublicKeys) recipients() ([]age.Recipient, error) {
	//nolint:staticcheck // groups have X25519 keys, which the replacement refuses
	return age.ParseRecipients(strings.NewReader(strings.ReplaceAll(string(k), ",", "\n")))
}

func (k PublicKeys) encrypt(to io.Writer) (io.WriteCloser, error) {
	recipients, err := k.recipients()
	if err != nil {
		return nil, err
	}
	return age.Encrypt(to, recipients...)
}

// PrivateKeys are identities of age.
type PrivateKeys []age.Identity

// NewKey returns the content of a key file, as age-keygen writes it, and its public key.
func NewKey() (file []byte, public PublicKeys, err error) {
	key, err := age.GenerateX25519Identity() //nolint:staticcheck // a rotation lists the new key beside the old one, and age mixes no kinds
	if err != nil {
		return nil, "", err
	}
	public = PublicKeys(key.Recipient().String())
	return fmt.Appendf(nil, "# public key: %s\n%v\n", public, key), public, nil
}

// ParsePrivateKeys reads the content of a key file. Its errors never repeat the content.
func ParsePrivateKeys(content []byte) (keys PrivateKeys, _ error) {
	lines, err := input.Lines(string(content))
	if err != nil {
		return nil, err
	}
	for i, line := range lines {
		switch {
		case line == "" || line[0] == '#':
			continue
		case otherKind(line) != "":
			return nil, fmt.Errorf("line %d is %s, which diskv does not support: give the file that diskvctl backup keygen has written", i+1, otherKind(line))
		case strings.HasPrefix(line, publicPrefix):
			return nil, fmt.Errorf("line %d is a public key: give the file with the line that begins with %s", i+1, privatePrefix)
		case strings.HasPrefix(line, "age-encryption.org/") || strings.Contains(line, "AGE ENCRYPTED FILE"):
			return nil, errors.New("the file is itself encrypted: give <(age --decrypt FILE)")
		}
		key, err := age.ParseIdentities(strings.NewReader(input.Clean(line)))
		if err != nil {
			return nil, fmt.Errorf("line %d is no private key of age, or has a typo: give the file that diskvctl backup keygen has written", i+1)
		}
		keys = append(keys, key...)
	}
	if len(keys) == 0 && HasPrivateKey(string(content)) {
		return nil, errors.New("the key is inside a comment: begin a new line before " + privatePrefix)
	}
	if len(keys) == 0 {
		return nil, errors.New("the file has no key: give the file that diskvctl backup keygen has written")
	}
	return keys, nil
}

// FlagUsage is the help of --private-key.
const FlagUsage = "`file` with the private key of an encrypted backup; repeat the flag for several keys"

// ReadPrivateKeys reads the files of --private-key. They may be pipes.
func ReadPrivateKeys(paths []string) (all PrivateKeys, _ error) {
	for _, path := range paths {
		if HasPrivateKey(path) {
			return nil, errors.New("--private-key: give the path of the key's file, and not the key itself")
		}
		keys, err := readKeyFile(path)
		if err != nil {
			return nil, fmt.Errorf("--private-key %s: %w", path, err)
		}
		all = append(all, keys...)
	}
	return all, nil
}

func readKeyFile(path string) (PrivateKeys, error) {
	path, err := input.Path(path)
	if err != nil {
		return nil, err
	}
	f := os.Stdin // after runuser, the pipe of ssh belongs to root and cannot be opened again
	if path != "/dev/stdin" {
		f, err = os.Open(path)
		if err != nil {
			return nil, errors.Unwrap(err) // the caller names the path
		}
		defer func() { _ = f.Close() }()
	}
	content, err := io.ReadAll(io.LimitReader(f, maxKeyFile))
	if err != nil {
		return nil, err
	}
	return ParsePrivateKeys(content)
}

// KeyError reports an envelope that none of the given keys opens.
type KeyError struct {
	Needed PublicKeys
	Given  int
}

func (e *KeyError) Error() string {
	if e.Given == 0 {
		return fmt.Sprintf("the backup is encrypted for %.200q: give the file of its private key with --private-key", e.Needed)
	}
	return fmt.Sprintf("the private key is wrong, because this object is encrypted for %.200q: add the file of that key with --private-key", e.Needed)
}
