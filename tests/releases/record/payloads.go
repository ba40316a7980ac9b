package main

import (
	"time"

	"diskv/internal/golden"
	"diskv/internal/redis/rdb"
	"diskv/internal/state/upstream"
)

// recordPayloads logs the payloads of Redis 8.8 and Valkey 9.1, and DUMP in each dialect.
func recordPayloads(r *recorder) {
	cbor := rdb.Value{Kind: rdb.KindModule, Module: &rdb.Module{
		Name: "ReJSON-RL", Version: 4, Items: []rdb.ModuleItem{{Tag: rdb.ModuleText, Text: golden.Hex("a2 617a 19012c 6161 83 f4 f93c00 f6")}},
	}}
	const noChecksum = "0f00 0000000000000000"
	for _, payload := range [][]byte{
		golden.Hex("00 0161" + noChecksum),
		golden.Hex("1f 01 02 0161 0162 0178 0135" + noChecksum), // a hash with a template
		cbor.Encode(),
	} {
		r.expect("+OK", "RESTORE restored 0", string(payload), "REPLACE")
		r.do("DUMP restored")
	}

	// The servers differ in the size field behind a listpack element of 16,383 bytes.
	r.do("DISKV.FEED seed")
	r.expect(":1", "HSET hash f v")
	for _, dialect := range rdb.DialectNames {
		r.expect("+OK", "DISKV.SETTINGS rdb-dialect", dialect)
		r.do("DUMP hash")
		r.do("DEL stream")
		r.expect("$", "XADD stream 1-1 f", text(16383-5))
		r.restoreCopy("stream")
		r.do("COPY stream copy REPLACE")
	}
}

// recordModuleStream follows a source whose modules replicate commands that a client could not send.
func recordModuleStream(r *recorder) {
	r.do("DISKV.FEED seed")
	r.expect("+OK", "DISKV.FOLLOW source:6379")
	link := upstream.Link{Number: r.machine.Store.Source().Link + 1}
	r.apply(link.Claim())
	r.apply(link.Next(upstream.Step{Kind: upstream.Begin, Text: "id", Offset: 100}))
	r.apply(link.Next(upstream.Step{Kind: upstream.Switch}))
	for _, line := range []string{
		"BF.RESERVE full 0.001 1 NONSCALING", "BF.ADD full a", "BF.ADD full b", "BF.MADD full c d",
		`JSON.SET j $ '{"a":[1,2,3,4,5],"b":["a",true,7],"c":[{"n":1},{}]}'`,
		"VALKEY.JSON.ARRTRIM j $.a -3 3", "VALKEY.JSON.CLEAR j $.b[*]", "VALKEY.JSON.SET j $.c[*].n 2", "VALKEY.JSON.NUMINCRBY j $.a[0,0] 1.5",
		"DEEP.JSON.SET j $.d.e.f 1", "DEEP-HIDDEN.JSON.SET j $.g.h 2",
	} {
		link.Add(&upstream.Unit{Length: uint32(len(line)), Commands: [][][]byte{words(line)}})
		r.apply(link.Next(upstream.Step{Kind: upstream.Apply}))
		r.pass(time.Millisecond)
	}
	r.expect("+OK", "DISKV.FOLLOW ''")
	r.expect(":1", "BF.CARD full")
	r.expect("$", "JSON.GET j")
}
