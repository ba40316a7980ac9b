package wal_test

import (
	"fmt"
	"log"
	"math/rand/v2"
	"os"

	"diskv/wal"
)

// A program appends records, waits until they are durable, and gets them back after a restart.
func Example() {
	dir, err := os.MkdirTemp("", "wal")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	// The callbacks run on the log's goroutine, and must not block it.
	durable, failed := make(chan uint64, 2), make(chan error, 1)
	l, err := wal.Create(dir, rand.Uint64(), []byte("term 1"), wal.Options{
		OnDurable: func(index uint64) { durable <- index },
		OnFail:    func(err error) { failed <- err },
	})
	if err != nil {
		log.Fatal(err)
	}

	// Append only queues. Records that arrive during an fsync share the next one.
	last := l.Append([]wal.Record{
		{Type: wal.TypeData, Tag: 1, Payload: []byte("open account")},
		{Type: wal.TypeData, Tag: 2, Payload: []byte("deposit 100")},
	})
	for index := uint64(0); index < last; {
		select {
		case index = <-durable:
		case err := <-failed:
			log.Fatal(err)
		}
	}
	fmt.Println("durable:", last) // only now may a client hear of them
	if err := l.Close(); err != nil {
		log.Fatal(err)
	}

	// After a restart, Open replays the state and then the records.
	l, report, err := wal.Open(dir, wal.Options{}, func(r wal.Record) error {
		fmt.Printf("%v %d: %s\n", r.Type, r.Tag, r.Payload)
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()
	fmt.Println("may lack durable records:", report.Suspect)

	// Output:
	// durable: 2
	// state 0: term 1
	// data 1: open account
	// data 2: deposit 100
	// may lack durable records: false
}
