package scripting

import (
	"maps"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
)

// protocolSamples are the replies of DEBUG PROTOCOL. Tests of clients expect these bytes.
var protocolSamples = map[string]string{
	"string":   "$11\r\nHello World\r\n",
	"integer":  ":12345\r\n",
	"double":   ",3.141\r\n",
	"bignum":   "(1234567999999999999999999999999999999\r\n",
	"null":     "_\r\n",
	"array":    "*3\r\n:0\r\n:1\r\n:2\r\n",
	"set":      "~3\r\n:0\r\n:1\r\n:2\r\n",
	"map":      "%3\r\n:0\r\n#f\r\n:1\r\n#t\r\n:2\r\n#f\r\n",
	"attrib":   "|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n$39\r\nSome real reply following the attribute\r\n",
	"verbatim": "=29\r\ntxt:This is a verbatim\nstring\r\n",
	"true":     "#t\r\n",
	"false":    "#f\r\n",
}

var errNoSample = "ERR unknown type: use one of " + strings.Join(slices.Sorted(maps.Keys(protocolSamples)), ", ")

// AppendProtocolSample appends the reply of DEBUG PROTOCOL for a type of RESP3.
func AppendProtocolSample(dst, name []byte) []byte {
	if sample, ok := protocolSamples[strings.ToLower(string(command.Cut(name, command.MaxName)))]; ok {
		return append(dst, sample...)
	}
	return resp.AppendError(dst, errNoSample)
}

// debugProtocol implements DEBUG PROTOCOL type in scripts.
func debugProtocol(c *command.Call) { c.Out = AppendProtocolSample(c.Out, c.Args[2]) }
