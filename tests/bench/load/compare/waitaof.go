package main

import (
	"fmt"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// durableWaits follow each pipeline of writes to [waitingValkey], in the same round trip. They end when the primary and one replica
// have fsynced the writes, which is what diskv promises.
//
// WAITAOF alone would make that promise too. But a replica answers the primary's question before its fsync, and then says
// nothing for up to a second, unless another client's wait repeats the question. A single client then gets
// about two writes a second. WAIT uses up the first answer, so that WAITAOF asks again, after the fsync.
var durableWaits = [][]string{{"WAIT", "1", "0"}, {"WAITAOF", "1", "1", "0"}}

// doAndWait sends a write with durableWaits, and checks that two disks have it.
func doAndWait(c *process.Conn, write ...string) error {
	commands := append([][]string{write}, durableWaits...)
	if err := c.SendRaw(encode(commands), len(commands)); err != nil {
		return err
	}
	for i := range commands {
		reply, err := c.Receive()
		if err != nil {
			return err
		}
		if err := reply.Err(); err != nil {
			return err
		}
		if i == len(commands)-1 && (len(reply.Elems) != 2 || reply.Elems[0].Int < 1 || reply.Elems[1].Int < 1) {
			return fmt.Errorf("WAITAOF has not confirmed the disks of the primary and a replica: %v", reply)
		}
	}
	return nil
}

func encode(commands [][]string) string {
	var out []byte
	for _, words := range commands {
		var args [][]byte
		for _, word := range words {
			args = append(args, []byte(word))
		}
		out = resp.AppendCommand(out, args...)
	}
	return string(out)
}
