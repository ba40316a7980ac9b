package kv_test

import "testing"

func TestClaimKeepsTheIDOfADeletedEntryOnRequest(t *testing.T) {
	m := secondMachine(t)
	m.expect("XADD s 2-0 f v", "2-0", "XGROUP CREATE s g 0", "OK",
		"XCLAIM s g c 0 1-0 FORCE JUSTID", "*0",
		"XCLAIM s g c 0 1-0 0-0 FORCE JUSTID KEEPREF", "*1",
		"XCLAIM s g d 0 1-0 JUSTID KEEPREF", "*1",
		"XACK s g 1-0", ":1")
	copyOf(t, m.store)
}
