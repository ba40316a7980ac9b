package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
)

func TestEncodingsFollowTheSettings(t *testing.T) {
	m := newMachine(t)
	m.expect("DISKV.SETTINGS hash-max-listpack-entries 2 hash-max-listpack-value 3 set-max-intset-entries 2", "+OK")
	for line, want := range map[string]string{
		"HSET k abc def g h": "listpack", "HSET k abcd e": "hashtable", "HSET k a bcde": "hashtable", "HSET k a 1 b 2 c 3": "hashtable",
		"SADD k 1 -2": "intset", "SADD k 1 02": "hashtable", "SADD k 1 2 3": "hashtable", "RPUSH k a": "quicklist",
		"ZADD k 1 " + strings.Repeat("m", 64): "listpack", "ZADD k 1 " + strings.Repeat("m", 65): "skiplist",
	} {
		m.do("DEL k")
		m.do(line)
		require.Contains(t, m.do("OBJECT ENCODING k"), want, line)
	}
}

func TestDataDigestIgnoresHistory(t *testing.T) {
	digest := func(lines ...string) []byte {
		m := newMachine(t)
		for _, line := range lines {
			m.do(line)
		}
		return m.store.Image().DataDigest()
	}
	require.Equal(t, make([]byte, 20), digest("SET k v", "DEL k"))
	require.Equal(t, digest("HSET h a 1 b 2"), digest("HSET h b 2 a "+strings.Repeat("v", 20_000), "HSET h a 1"))
	require.NotEqual(t, digest("HSET h a 1 b 2"), digest("HSET h a 2 b 1"))
	require.NotEqual(t, digest("RPUSH l a b"), digest("RPUSH l b a"))
	require.NotEqual(t, digest("SET k v"), digest("SET k v EX 9"))
}

func TestScriptsConvertEveryKindOfReply(t *testing.T) {
	m := newMachine(t)
	sample := func(version, name string) string {
		return m.do(`EVAL "redis.setresp(ARGV[1]) return redis.call('debug', 'protocol', ARGV[2])" 0 ` + version + " " + name)
	}
	for name := range strings.FieldsSeq("string integer double bignum null array set map attrib verbatim true false") {
		require.NotContains(t, sample("2", name)+sample("3", name), "ERR")
	}
	for name := range strings.FieldsSeq("double bignum verbatim true false") {
		require.Equal(t, string(kv.AppendProtocolSample(nil, []byte(name))), sample("3", name))
	}
	m.expect(`EVAL "return loadstring(string.dump(function() end)) == nil" 0`, ":1")
}
