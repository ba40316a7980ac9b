// This program is built together with the durable map of wal/example_map_test.go. It prints the values of ten keys, and then
// counts on for ever from the highest: write n sets the key n%10 to n. It prints each number when its write has returned.
package main

import (
	"fmt"
	"log"
	"os"
	"strconv"
)

func main() {
	m, err := OpenMap(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	last := 0
	for key := range 10 {
		n, _ := strconv.Atoi(m.Get(strconv.Itoa(key))) // 0 for a missing key
		fmt.Println(n)
		last = max(last, n)
	}
	for n := last + 1; ; n++ {
		if err := m.Put(strconv.Itoa(n%10), strconv.Itoa(n)); err != nil {
			log.Fatal(err)
		}
		fmt.Println(n)
		if n%7 == 0 {
			if err := m.Compact(); err != nil {
				log.Fatal(err)
			}
		}
	}
}
