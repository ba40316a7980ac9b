package main

import "strconv"

// shipOrder tells a user whom it finds in the data, and ignores the count of PUBLISH.
const shipOrder = `redis.call('HSET', KEYS[1], 'state', 'shipped')
	redis.call('PUBLISH', 'user:' .. redis.call('HGET', KEYS[1], 'user'), KEYS[1])
	return 1`

var messagePrograms = []program{
	{name: "action-cable", on: leader | follower | proxy, run: func(a *app) {
		publisher, servers := a.connect(), a.pool(10)
		for _, server := range servers {
			server.subscribe("SUBSCRIBE", "room")
		}
		for i := range 100 {
			publisher.do(cmd("PUBLISH room", value(i, 300)).gets(len(servers)))
			for _, server := range servers {
				server.hear("message", "room", value(i, 300))
			}
		}
	}},
	{name: "socket-io-patterns", on: follower | fullNode, run: func(a *app) {
		publisher, server := a.connect(), a.connect()
		server.subscribe("PSUBSCRIBE", "socket.io#/#*")
		rooms := keys("socket.io#/#room", 0, 200)
		for range 10 {
			publisher.do(each(len(rooms), func(i int) commands { return cmd("PUBLISH", rooms[i], value(i, 100)).gets(1) }))
			for i, room := range rooms {
				server.hear("pmessage", "socket.io#/#*", room, value(i, 100))
			}
		}
	}},
	{name: "reply-channels", on: leader, run: func(a *app) {
		caller, service := a.connect(), a.connect()
		for _, channel := range keys("reply", 0, 100) {
			caller.subscribe("SUBSCRIBE", channel)
			service.do(cmd("PUBLISH", channel, "done").gets(1))
			caller.hear("message", channel, "done")
			caller.do(cmd("UNSUBSCRIBE", channel).gets(list("unsubscribe", channel, 0)))
		}
	}},
	{name: "keyspace-events", on: follower, run: func(a *app) {
		a.configure("notify-keyspace-events", "E$")
		writer, listener := a.connect(), a.connect()
		listener.subscribe("SUBSCRIBE", "__keyevent@0__:set")
		for first := 0; first < 2000; first += 100 {
			writer.do(pages("k", first, 100, 20))
			for _, name := range keys("k", first, 100) {
				listener.hear("message", "__keyevent@0__:set", name)
			}
		}
	}},
	{name: "scripts-notify-users", on: node | leader, run: func(a *app) {
		const users, orders = 1000, 500
		c, gateway := a.connect(), a.connect()
		gateway.subscribe("SUBSCRIBE", keys("user", 0, users)...)
		c.do(each(orders, func(i int) commands { return cmd("HSET", key("order", i), "user", 2*i) }))
		ship := c.load(shipOrder)
		a.measure()
		c.do(each(orders, func(i int) commands { return cmd("EVALSHA", ship, 1, key("order", i)).gets(1) }))
		for i := range orders {
			gateway.hear("message", key("user", 2*i), key("order", i))
		}
	}},
	{name: "gateways-of-15000-users", on: fullNode, run: func(a *app) { notifyGateways(a, 150) }},
	{name: "gateways-of-50000-users", on: node, run: func(a *app) { notifyGateways(a, 500) }},
}

// notifyGateways subscribes n connections to the channels of 100 users each, and sends one message to each connection.
func notifyGateways(a *app, n int) {
	gateways := a.pool(n)
	for i, c := range gateways {
		c.subscribe("SUBSCRIBE", keys("user", 100*i, 100)...)
	}
	a.connect().do(each(n, func(i int) commands { return cmd("PUBLISH", key("user", 100*i), i).gets(1) }))
	for i, c := range gateways {
		c.hear("message", key("user", 100*i), strconv.Itoa(i))
	}
}
