package compat

import "testing"

// timeless is a script that runs a command, and clears the parts of its reply that depend
// on the clock or on Redis' layout.
const timeless = `
	local function clear(t)
		for i, v in ipairs(t) do
			local label = tostring(t[i-1])
			if type(v) == 'table' then clear(v)
			elseif type(v) == 'number' and (v > 1e12 or label == 'idle' or label == 'inactive' and v > 0 or label:find('^radix') or ARGV[1] == 'XPENDING' and i == 3) then t[i] = 0 end
		end
		return t
	end
	return {clear(redis.pcall(unpack(ARGV)))}`

func TestStreamsOfARealRedis(t *testing.T) {
	t.Parallel()
	compareRandomly(t, 8000, map[string]string{
		"$timeless": `EVAL "` + timeless + `" 0`,
		"$x":        "x|x|x|x|x|x|x|x|y|y|y|k",
		"$g":        `g|g|g|g|"g\xff"|""`,
		"$c":        `a|b|ab|""`,
		"$n":        "0|1|1|2|2|3|5|5|9|-1|x",
		"$usual":    "1-0|1-1|1-2|1-3|1-4|1-5|1-6|1-7|1|2|2-1|0",
		"$odd":      `-|$|>|x|1-|+01-02|1-1-*|(|(-|(0-0|0-*|18446744073709551616|(18446744073709551615-18446744073709551615`,
		"$from":     "$usual|$usual|$usual|$usual|$usual|$usual|$usual|$odd", // TestLastEntriesOfRedis8 has the + of XREAD
		"$id":       "$from|$from|$from|$from|$from|$from|$from|$from|$from|$from|$from|$from|$from|$from|$from|+",
		"$range":    "-|-|$id|(1-1|(1 +|+|$id|(1-4|(2",
		"$trim":     "MAXLEN,$n|MINID,$id|MAXLEN,=,$n|LIMIT,$n|MAXLEN,~,1000|MAXLEN,~,0,LIMIT,0",
		"$idle":     "0|0|0|-1|100000000|x", // only TIME makes an entry that old
	}, `
		DEL k|k|k|k|$x
		SET k v
		XADD $x 1-* f v
		XADD $x 1-* "" "" f v
		XADD $x 1-*|1-*|1-*|1-*|2-* a b
		XADD $x |NOMKSTREAM ||$trim 1-*|1-*|$id f v|v|v|v,w
		XTRIM $x $trim |||$trim|x
		XDEL $x $id |$id
		XLEN|TYPE $x
		XSETID $x $id |ENTRIESADDED,$n |MAXDELETEDID,$id |||x
		XRANGE $x $range |COUNT,$n |||x
		XREVRANGE $x +|$id -|$id |COUNT,$n
		XREAD |COUNT,$n |||||NOACK|GROUP,g,c|BLOCK,x|BLOCK,-1 STREAMS $x,$from|$x,$x,$from,$from|$x,$from,$from
		XREADGROUP GROUP $g $c |COUNT,$n |||NOACK STREAMS $x >
		XREADGROUP GROUP $g $c |COUNT,$n STREAMS $x,0|$x,$id|$x,$x,>,$id|$x,$x,>,>
		XGROUP CREATE $x $g 0|$|$id |MKSTREAM ||ENTRIESREAD,$n ||||x|MKSTREAM
		XGROUP CREATE $x $g 0
		XGROUP SETID $x $g 0|$id ||ENTRIESREAD,$n
		XGROUP DESTROY,$x,$g|CREATECONSUMER,$x,$g,$c|DELCONSUMER,$x,$g,$c
		XACK $x $g $id |$id,$id
		XCLAIM $x $g $c $idle $id |$id,$id |FORCE |JUSTID |TIME,$n|IDLE,$n ||RETRYCOUNT,$n ||LASTID,$id
		XAUTOCLAIM $x $g $c $idle -|$id |COUNT,$n |JUSTID
		XPENDING $x $g ||x|IDLE,1,-,+
		XINFO GROUPS $x
		?$timeless XPENDING $x $g |IDLE,$idle $range $n |$c
		?$timeless XINFO CONSUMERS $x $g
		?$timeless XINFO STREAM $x |FULL|FULL|FULL,COUNT,$n|x`)
}

// Valkey finds nothing for XREAD + if the newest entry was deleted. diskv follows Redis.
func TestLastEntriesOfRedis8(t *testing.T) {
	t.Parallel()
	compareRandomlyWith(t, redis8, 600, map[string]string{"$x": "x|x|y", "$id": "1-0|1-1|1-2|1-3|1-4|2-0"}, `
		DEL k|k|k|$x
		XADD $x 1-*|1-*|2-* f v
		XDEL $x $id $id
		XREAD STREAMS $x,+|$x,$x,$id,+|$x,$x,+,+`)
}
