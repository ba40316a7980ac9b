package main

import "fmt"

func entryID(i int) string { return fmt.Sprintf("%d-0", i+1) }

// events returns the additions of n entries to an empty stream.
func events(stream string, n int) commands {
	return each(n, func(i int) commands { return cmd("XADD", stream, entryID(i), "body", value(i, 100)).gets(entryID(i)) })
}

// entries is the right reply for n of those entries.
func entries(first, n int) (all []any) {
	for i := first; i < first+n; i++ {
		all = append(all, list(entryID(i), list("body", value(i, 100))))
	}
	return all
}

var streamPrograms = []program{
	{name: "stream-capped-log", on: leader | fullNode, run: func(a *app) {
		c := a.connect()
		for range 40 {
			c.do(each(250, func(i int) commands { return cmd("XADD audit MAXLEN ~ 1000 * line", value(i, 120)).gets(present) }))
		}
		c.do(cmd("XTRIM audit MAXLEN 1000").gets(anything), cmd("XLEN audit").gets(1000))
	}},
	{name: "stream-consumer-group", on: follower | proxy, run: func(a *app) {
		c := a.connect()
		c.do(events("orders", 500), cmd("XGROUP CREATE orders billing 0"))
		for first := 0; first < 500; first += 10 {
			c.do(cmd("XREADGROUP GROUP billing worker COUNT 10 BLOCK 2000 STREAMS orders >").gets(list(list("orders", entries(first, 10)))))
			c.do(each(10, func(i int) commands { return cmd("XACK orders billing", entryID(first+i)).gets(1) }))
		}
	}},
	{name: "stream-idle-consumer", on: leader, run: func(a *app) {
		c := a.connect()
		c.do(cmd("XGROUP CREATE orders billing $ MKSTREAM"))
		for range 200 {
			c.do(cmd("XREADGROUP GROUP billing worker COUNT 10 STREAMS orders >").gets(nil))
			c.do(cmd("XAUTOCLAIM orders billing worker 60000 0"))
		}
	}},
	{name: "stream-replay", on: follower, run: func(a *app) {
		c := a.connect()
		c.do(events("orders", 10_000))
		a.measure()
		for first := 0; first < 10_000; first += 100 {
			c.do(cmd("XRANGE orders", entryID(first), "+", "COUNT", 100).gets(entries(first, 100)))
		}
	}},
	{name: "stream-progress-reader", on: node, run: func(a *app) {
		reader, producer := a.connect(), a.connect()
		wait := cmd("XREAD BLOCK 3000 STREAMS progress $").gets(list(list("progress", entries(0, 1))))
		reader.send(wait)
		a.awaitBlocked(1)
		producer.do(events("progress", 1), cmd("XLEN progress").gets(1), cmd("DEL progress").gets(1))
		reader.receive(wait)
	}},
}
