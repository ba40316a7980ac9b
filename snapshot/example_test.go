package snapshot_test

import (
	"errors"
	"fmt"
	"io"
	"log"
	"os"

	"diskv/snapshot"
)

// A program saves its state, removes the older snapshots, and loads the newest one after a restart.
// The example of a durable map in package wal adds a log for the writes in between.
func Example() {
	dir, err := os.MkdirTemp("", "snapshot")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	// The slot says how far the state has come. Nil is the real file system.
	header := snapshot.Header{Slot: 42}
	_, err = snapshot.Create(nil, dir, header, func(add func(record []byte) error) error {
		for _, record := range []string{"alice=100", "bob=250"} {
			if err := add([]byte(record)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	if err := snapshot.Clean(nil, dir, header.Slot); err != nil {
		log.Fatal(err)
	}

	info, found, err := snapshot.Newest(nil, dir)
	if err != nil || !found {
		log.Fatal("no snapshot: ", err)
	}
	fmt.Println("slot", info.Header.Slot, "has", info.Records, "records")
	r, err := snapshot.Open(nil, info.Path)
	if err != nil {
		log.Fatal(err)
	}
	defer r.Close()
	for {
		record, err := r.Next() // valid until the next call
		if errors.Is(err, io.EOF) {
			break // all records were present and correct
		}
		if err != nil {
			log.Fatal(err) // discard the records so far
		}
		fmt.Printf("%s\n", record)
	}

	// Output:
	// slot 42 has 2 records
	// alice=100
	// bob=250
}
