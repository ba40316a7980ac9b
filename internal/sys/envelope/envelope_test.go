package envelope

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
)

func newKey(tb testing.TB) (PublicKeys, PrivateKeys) {
	tb.Helper()
	file, public, err := NewKey()
	require.NoError(tb, err)
	private, err := ParsePrivateKeys(file)
	require.NoError(tb, err)
	return public, private
}

func seal(tb testing.TB, keys PublicKeys, content []byte) []byte {
	tb.Helper()
	sealed, err := io.ReadAll(Seal(Label{Name: "name", Keys: keys, Note: []byte("note")}, bytes.NewReader(content)))
	require.NoError(tb, err)
	return sealed
}

func verify(sealed []byte) error {
	r, err := Open(bytes.NewReader(sealed), int64(len(sealed)))
	if err != nil {
		return err
	}
	return r.Verify()
}

// decrypt trusts the size, and does not wait for io.EOF, like the reader of a snapshot.
func decrypt(from io.Reader, size int, keys PrivateKeys) ([]byte, error) {
	r, err := Open(from, int64(size))
	if err != nil {
		return nil, err
	}
	content, n, err := r.Decrypt(keys)
	if err != nil {
		return nil, err
	}
	b := make([]byte, n)
	_, err = io.ReadFull(content, b)
	return b, err
}

func TestEachKeyOpensEachSize(t *testing.T) {
	a, privateA := newKey(t)
	b, privateB := newKey(t)
	for _, size := range []int{0, 1, chunkBytes - 1, chunkBytes, chunkBytes + 1, 3 * chunkBytes} {
		content := bytes.Repeat([]byte("secret"), size)[:size]
		sealed := seal(t, a+","+b, content)
		require.False(t, bytes.Contains(sealed, []byte("secret")))
		require.NoError(t, verify(sealed))
		for _, key := range []PrivateKeys{privateA, privateB} {
			got, err := decrypt(bytes.NewReader(sealed), len(sealed), key)
			require.NoError(t, err)
			require.Equal(t, content, got)
		}
	}
}

func TestDamageIsFoundWithAndWithoutTheKey(t *testing.T) {
	public, private := newKey(t)
	sealed := seal(t, public, []byte("content"))
	for i := range sealed {
		flipped := bytes.Clone(sealed)
		flipped[i] ^= 1
		require.ErrorAs(t, verify(flipped), new(Damage), i)
		require.ErrorAs(t, verify(sealed[:i]), new(Damage), i)
		_, err := decrypt(bytes.NewReader(flipped), len(flipped), private)
		require.ErrorAs(t, err, new(Damage), i)
	}
}

func TestFailuresKeepTheirCause(t *testing.T) {
	public, private := newKey(t)
	_, other := newKey(t)
	sealed := seal(t, public, make([]byte, 2*chunkBytes))
	_, err := decrypt(bytes.NewReader(sealed), len(sealed), nil)
	require.ErrorContains(t, err, `the backup is encrypted for "`+string(public))
	_, err = decrypt(bytes.NewReader(sealed), len(sealed), other)
	require.ErrorContains(t, err, "the private key is wrong")

	lost := errors.New("connection lost")
	interrupted := func(n int) io.Reader { return io.MultiReader(bytes.NewReader(sealed[:n]), iotest.ErrReader(lost)) }
	for _, n := range []int{5, chunkBytes, len(sealed) - 1} {
		_, err = decrypt(interrupted(n), len(sealed), private)
		require.ErrorIs(t, err, lost)
		half, err := io.ReadAll(Seal(Label{Keys: public}, interrupted(n)))
		require.ErrorIs(t, err, lost)
		require.Error(t, verify(half))
	}
	nothing, err := io.ReadAll(Seal(Label{Keys: "age1typo"}, strings.NewReader("secret")))
	require.Error(t, err)
	require.Empty(t, nothing)
}

func TestKeysAsPeopleGiveThem(t *testing.T) {
	file, a, err := NewKey()
	require.NoError(t, err)
	b, _ := newKey(t)
	both, err := ParsePublicKeys(string(" " + a + ", " + b + "\r\n" + a))
	require.NoError(t, err)
	require.Equal(t, min(a, b)+","+max(a, b), both)

	postQuantum, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	secret := strings.Fields(string(file))[4]
	for text, want := range map[string]string{
		string(file): "this is a private key", string(a + " " + b[:40]): "key 2 is no public key", "#": "key 1 is no public key",
		string(a) + " " + postQuantum.Recipient().String(): "give keys of one kind", ",": "has no key", " ": "has no key",
	} {
		_, err := ParsePublicKeys(text)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), secret)
	}

	keys, err := ParsePrivateKeys([]byte("\ufeff" + strings.ReplaceAll(string(file), "\n", " \r\n\r\n") + postQuantum.String()))
	require.NoError(t, err)
	require.Len(t, keys, 2)
	for text, want := range map[string]string{
		"": "has no key", string(a): "line 1 is a public key", "#\n" + secret[:50]: "line 2 is no private key", "age-encryption.org/v1\n": "itself encrypted",
		strings.ReplaceAll(string(file), "\n", " "): "inside a comment",
	} {
		_, err := ParsePrivateKeys([]byte(text))
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), secret[:50])
	}
	for _, key := range []string{secret, strings.ToLower(secret), postQuantum.String()} {
		_, err = ReadPrivateKeys([]string{key})
		require.ErrorContains(t, err, "not the key itself")
	}
	require.False(t, HasPrivateKey("age-secret-key-1.txt"))
}

// recorded returns an envelope of version 1, and a key that protects nothing else.
func recorded(tb testing.TB) ([]byte, PrivateKeys) {
	tb.Helper()
	sealed, err := os.ReadFile("testdata/v1.envelope")
	require.NoError(tb, err)
	keys, err := ReadPrivateKeys([]string{"testdata/v1.test-key"})
	require.NoError(tb, err)
	return sealed, keys
}

func TestGoldenBytes(t *testing.T) {
	head := encodeHead(Label{"n", "k", []byte("o")}, []byte("h"))
	require.Equal(t, "4449534b56414745"+"01"+"14000000"+"010000006e"+"010000006b"+"010000006f"+"0100000068"+"e1a14104", hex.EncodeToString(head))
	require.Equal(t, uint64(0x8254c329a92850f6), PublicKeys("k").ID())

	sealed, keys := recorded(t)
	content, err := decrypt(bytes.NewReader(sealed), len(sealed), keys)
	require.NoError(t, err)
	require.Equal(t, "content", string(content))
}

func FuzzOpen(f *testing.F) {
	sealed, keys := recorded(f)
	f.Add(sealed)
	f.Fuzz(func(t *testing.T, b []byte) {
		verifyErr := verify(b)
		if content, err := decrypt(bytes.NewReader(b), len(b), keys); err == nil && len(content) > 0 {
			require.NoError(t, verifyErr)
			require.Equal(t, "content", string(content))
		}
	})
}

func TestOtherKindsOfKeysAreNoTypos(t *testing.T) {
	plugin := "age1yubikey1" + strings.Repeat("q", 59)
	for text, kind := range map[string]string{plugin: "plugin", "ssh-ed25519 AAAAC3Nza me@here": "SSH", "AGE-PLUGIN-YUBIKEY-1QQQQQQ": "plugin"} {
		_, public := ParsePublicKeys(text)
		_, private := ParsePrivateKeys([]byte("# a comment\n" + text))
		for _, err := range []error{public, private} {
			require.ErrorContains(t, err, kind)
			require.NotContains(t, err.Error(), "typo")
		}
	}
	_, err := ParsePrivateKeys([]byte("-----BEGIN OPENSSH PRIVATE KEY-----\r\nb3Blbg=="))
	require.ErrorContains(t, err, "an SSH key")
	_, err = ParsePublicKeys("age1rdcaq1" + strings.Repeat("q", 52))
	require.ErrorContains(t, err, "typo")
}
