package handlers

import (
	"diskv/internal/data/hll"
	"diskv/kv"
)

// hyperLogLogHandlers has the one command on HyperLogLogs that needs no state.
var hyperLogLogHandlers = []handler{
	{&kv.Spec{Name: "pfselftest", Arity: 1, Flags: kv.Admin, Group: "hyperloglog", Since: "2.8.9", Complexity: "O(1)",
		Summary: "Checks the encodings and estimates of HyperLogLog."}, pfSelfTest},
}

func pfSelfTest(c *Client, _ [][]byte) {
	if err := hll.SelfTest(); err != nil {
		c.fail("ERR TESTFAILED " + err.Error())
		return
	}
	c.ok()
}
