package input

import (
	"encoding/binary"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

func wide(order binary.ByteOrder, text string) string {
	b, _ := binary.Append(nil, order, utf16.Encode([]rune(text)))
	return string(b)
}

// saved returns the ways in which editors and shells save a text of whole lines.
func saved(text string) map[string]string {
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"plain": text, "no last line end": strings.TrimSuffix(text, "\n"), "CRLF": windows, "CR": strings.ReplaceAll(text, "\n", "\r"),
		"mark": byteOrderMark + windows, "Ctrl-Z": windows + "\x1a",
		"UTF-16": wide(binary.LittleEndian, byteOrderMark+windows), "UTF-16 BE": wide(binary.BigEndian, byteOrderMark+text),
		"blanks": " " + strings.ReplaceAll(text, "\n", " \u00a0\n\t"), "empty lines": "\n" + strings.ReplaceAll(text, "\n", "\n\n"),
		"comments": "# keep this private\n#\n" + text + "  # end\n", "comment in Latin-1": "# f\xfcr alle\n" + text,
	}
}

// check requires the results of read for some inputs, and a part of its error for others.
func check[T any](t *testing.T, read func(string) (T, error), want map[string]T, refused map[string]string) {
	t.Helper()
	for typed, value := range want {
		got, err := read(typed)
		require.NoError(t, err, "%q", typed)
		require.Equal(t, value, got, "%q", typed)
	}
	for typed, cause := range refused {
		_, err := read(typed)
		require.ErrorContains(t, err, cause, "%q", typed)
	}
}

func TestSecretAsSaved(t *testing.T) {
	for _, meant := range []string{"a pässword", "#4fT9", "old-secret\nnew-secret"} {
		for name, content := range saved(meant + "\n") {
			want := Secret{Source: "f", Meant: meant, Literal: strings.TrimRight(content, "\r\n")}
			require.Equal(t, want, SecretOfFile("f", content, 2), name)
		}
	}
	require.Equal(t, Secret{Source: "V", Meant: "word", Literal: "word\n"}, SecretOfVariable("V", "word\n", 1))
}

// The bytes of such a file look like a random secret, so without the refusal it would give another password than its text.
func TestOtherWideEncodingsAreRefused(t *testing.T) {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		contents := []string{wide(order, "word"), wide(order, "pässword\r\n"), wide(order, byteOrderMark+"word") + "\n"}
		for _, text := range []string{"pässword\n", byteOrderMark + "word\n", byteOrderMark + "🔑🔑"} {
			utf32, _ := binary.Append(nil, order, []rune(text))
			contents = append(contents, string(utf32))
		}
		for _, content := range contents {
			secret := SecretOfFile("f", content, 1)
			require.ErrorContains(t, secret.Err, "save it as UTF-8", "%q", content)
			require.Empty(t, secret.Meant)
			_, err := PEM([]byte(content))
			require.ErrorContains(t, err, "save it as UTF-8", "%q", content)
		}
	}
}

func TestSecretValues(t *testing.T) {
	reader := func(most int) func(string) (string, error) {
		return func(content string) (string, error) {
			s := SecretOfFile("f", content, most)
			return s.Meant, s.Err
		}
	}
	check(t, reader(1), map[string]string{
		`"word"`: "word", "' a # b '": " a # b ", `"a"b"`: `"a"b"`, `"half`: `"half`, "a#b": "a#b", "number #1": "number #1",
		"#former\nword": "word", " \x01\xfe#\n\x00 ": " \x01\xfe#\n\x00 ",
	}, map[string]string{
		"": "is empty", " \n": "is empty", `""`: "is empty", "# put it here\n": "only comments", "a\n\nb": "too many in line 3",
		"word # production": "# after a space in line 1", "#a\n#b": "in line 1", "\xff\xfea\x00\n": "save it as UTF-8",
		"\x1b[1mword\x1b[m": "colour code", "word\x00": "zero byte", "two\u00a0words": "invisible character in line 1",
	})
	check(t, reader(2), map[string]string{
		"\"#old\"\nnew": "#old\nnew", "a phrase": "a phrase", "'a phrase'\nnew": "a phrase\nnew",
	}, map[string]string{
		"#old\nnew": "a comment or a value in line 1", "a\nb\nc": "too many in line 3",
		"; production\nword": "a second value in line 1", "word\n// production": "a second value in line 2",
		"Our secret\n\nword": "a second value in line 1", "word\n=====": "a second value in line 2",
	})
}

func TestPEMAsSaved(t *testing.T) {
	first, second := &pem.Block{Type: "CERTIFICATE", Bytes: make([]byte, 200)}, &pem.Block{Type: "PRIVATE KEY", Bytes: []byte("key")}
	a, b := string(pem.EncodeToMemory(first)), string(pem.EncodeToMemory(second))
	forms := saved(a + b)
	forms["two marks"] = byteOrderMark + a + byteOrderMark + b
	forms["distrusted"] = "# " + strings.ReplaceAll(b, "\n", " ") + "\n#" + b + a + b
	for name, content := range forms {
		text, err := PEM([]byte(content))
		require.NoError(t, err, name)
		require.NoError(t, CheckPEM(text), name)
		var got string
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			got += string(pem.EncodeToMemory(block))
		}
		require.Equal(t, a+b, got, name)
	}
	check(t, func(content string) ([]byte, error) { return PEM([]byte(content)) }, nil, map[string]string{
		strings.TrimSpace(a) + b: "line 7 has other text", a + strings.ReplaceAll(b, "\n", " "): "line 8 has other text",
		strings.ReplaceAll(a, "\n", `\n`): "line 1 has other text", `"` + a + `"`: "line 1 has other text",
	})
	for content, cause := range map[string]string{
		"\x30\x82\x01": "convert DER", a + a[:100] + "\n" + b: "block 2 is damaged", strings.ReplaceAll(b, "PRIVATE", "ENCRYPTED PRIVATE"): "encrypted",
	} {
		require.ErrorContains(t, CheckPEM([]byte(content)), cause)
	}
}

func TestNumbers(t *testing.T) {
	check(t, func(s string) (string, error) {
		n, err := Integer(s)
		return n.String(), err
	}, map[string]string{
		"01000": "1000", "09": "9", "0": "0", "00": "0", "-010": "-10", "0x10": "16", "0o10": "8", "10_000": "10000", "\"7\"\r": "7",
	}, map[string]string{"": "integer", "1,000": "integer", "1.000": "integer", "10k": "integer", "1 000": "integer"})
	check(t, Bool, map[string]bool{"True": true, "yes\r": true, "OFF": false, "'0'": false}, map[string]string{"": "true or false"})
	check(t, Size, map[string]int64{
		"01024": 1024, "-1": -1, "1k": 1000, "1kb": 1024, "1M": 1e6, "512MiB": 512 << 20, "1g": 1e9, "2gb": 2 << 30, "2 GB": 2 << 30,
		"1.5Gi": 3 << 29, "010mb": 10 << 20, "0b": 0, "5 bytes": 5,
	}, map[string]string{"1,5gb": "a size", "1.5": "a size", "gb": "a size", "1gb2": "a size", "50%": "a size", "9999999tb": "below"})
	check(t, Duration, map[string]time.Duration{
		"0": 0, "-1s": -time.Second, "1h30m": 90 * time.Minute, "7d": 7 * day, "1.5D": 36 * time.Hour, "1w 2 days": 9 * day,
		"10 min": 10 * time.Minute, "-1d": -day, "'100ms'\r": 100 * time.Millisecond,
	}, map[string]string{"": "a duration", "5": "a duration", "1d5": "a duration", "1y": "a duration", "1M": "months", "999999d": "below"})
}

func TestTime(t *testing.T) {
	noon := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	in := func(offset int) func(string) (time.Duration, error) {
		return func(s string) (time.Duration, error) {
			got, err := Time(s, noon.In(time.FixedZone("here", offset)))
			return got.Sub(noon), err
		}
	}
	check(t, in(3600), map[string]time.Duration{
		"now": 0, "10m": -10 * time.Minute, "10m ago": -10 * time.Minute, "2 days ago": -2 * day,
		"2026-01-02T12:00:00.5Z": time.Second / 2, "2026-01-02 13:00+01:00": 0, "2026-01-02 9:00:00 UTC": -3 * time.Hour, "2026-01-02z": -12 * time.Hour,
		"2026-01-02 13:00:00 +0100 CET": 0, "2026-01-02 07:00:00-05": 0, "2026-01-02 17:30:00+0530": 0,
	}, map[string]string{
		"2026-01-02 12:00:00": "write 2026-01-02T12:00:00+01:00 for local time, or 2026-01-02T12:00:00Z for UTC", "2026-01-02": "no zone",
		"2026-01-02 12:00 CST": "no unique zone", "01/02/2026": "must be a time", "2026-01-02-15": "must be a time",
		"2026-13-02T00:00Z": "no such date", "-5m": "negative", "0": "must be a time",
	})
	check(t, in(0), map[string]time.Duration{"2026-01-02 12:00:00": 0, "2026-01-02": -12 * time.Hour}, nil)
}

func TestLocation(t *testing.T) {
	t.Setenv("HOME", "/home/ada")
	check(t, Location, map[string]string{
		"": "", "-": "-", "/a b\r": "/a b", `"/a"`: "/a", "“/a”": "/a", `"/a # b "`: "/a # b ", "/Disk #2": "/Disk #2", "/ada's": "/ada's",
		"~": "/home/ada", "'~/a'": "/home/ada/a", "a/~": "a/~", "s3": "s3", "\"s3://b/p\"\r": "s3://b/p",
	}, map[string]string{
		"s3:/b/p": "two slashes", "s3:b": "two slashes", "s3//b": "two slashes", "S3://b": "two slashes", `"/a`: "stray quote", `/a"`: "stray quote",
		"$HOME/a": "variable", "/a # data": "comment", "/a\r/b": "control character", "~no-such-user/a": "no user",
	})
	check(t, Path, nil, map[string]string{"s3://b/p": "URL"})
	t.Setenv("HOME", "")
	check(t, Path, nil, map[string]string{"~/a": "HOME is not set"})
}

func TestInUse(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	require.False(t, InUse(dir) || InUse(file))
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	require.True(t, InUse(dir) && InUse(file))
}

func TestAddresses(t *testing.T) {
	check(t, Addresses, map[string]string{
		"": "", "\"a:1, b:2\"\r": "a:1,b:2", `"a:1","b:2"`: "a:1,b:2", "a:1 b:2;\n[::1]:3": "a:1,b:2,[::1]:3",
		"unix:/a b,c:1": "unix:/a b,c:1", "a:1,,b:2,": "a:1,,b:2,",
	}, map[string]string{"a:1 # one": "comment", "redis://a:1": "scheme", "$HOST:1": "variable", `"a:1`: "quote"})
}

func FuzzInput(f *testing.F) {
	for _, seed := range []string{"1.5gb", "1w 2d ago", "2026-01-02 13:00+01", "\xff\xfea\x00", "# a\n'b'", "-----BEGIN A----- AA== -----END A-----"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, typed string) {
		_, _ = Size(typed)
		_, _ = Time(typed, time.Unix(0, 0))
		_, _ = Location(typed)
		_, _ = Addresses(typed)
		text, _ := PEM([]byte(typed))
		_ = CheckPEM(text)
		s := SecretOfFile("f", typed, 2)
		require.NotEqual(t, s.Err != nil, s.Meant != "", "a secret has a value or a cause")
		if d, err := time.ParseDuration(typed); err == nil {
			got, err := Duration(typed)
			require.NoError(t, err)
			require.Equal(t, d, got)
		}
	})
}
