// Uses the go-redis client of libraries.md; see connecting_test.go.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"
)

func main() {
	db, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	for n := 0; ; n++ {
		if err := db.SAdd(context.Background(), os.Getenv("KEY"), n).Err(); err != nil {
			log.Fatal(err)
		}
		fmt.Println("acknowledged", n)
		time.Sleep(50 * time.Millisecond)
	}
}
