package settle_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/settle"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
)

func TestWhichErrorsRedisWouldNotGive(t *testing.T) {
	const discarded = "EXECABORT Transaction discarded because of: "
	for text, isOwn := range map[string]bool{
		"CLUSTERDOWN no leader": true, "TRYAGAIN later": true, "LOADING": true, "UNKNOWNRESULT": true, "MOVED 1 a:1": true, "CROSSSLOT": true,
		"MISCONF low disk": true, "OOM command not allowed": true, "ERR not executed: too long": true, verdict.Unread: true,
		"ERR too large (--max-value-bytes)": true, release.TooNew("X", release.Second, release.First): true,
		discarded + "MISCONF low disk": true, discarded + "key exceeds maximum allowed size": true,

		"WRONGTYPE": false, "ERR syntax error": false, "ERR unknown command 'x'": false, "NOSCRIPT": false, "NOPERM": false,
		"READONLY": false, "EXECABORT Transaction discarded because of previous errors.": false, discarded + "NOPERM": false,
	} {
		require.Equal(t, isOwn, settle.IsOwnError([]byte("-"+text+"\r\n")), text)
	}
	require.False(t, settle.IsOwnError([]byte("+MOVED\r\n")))
	require.True(t, verdict.AtMaxmemory.HasReply([]byte("-"+discarded+"OOM command not allowed\r\n")))
	require.False(t, verdict.AtMaxmemory.HasReply([]byte("-OOM not executed: too large\r\n")))
}
