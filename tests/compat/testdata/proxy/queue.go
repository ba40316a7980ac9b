// Uses rueidis, which tracks keys on each connection, with nothing but a URL; see proxy_faults_test.go.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/redis/rueidis"
)

func main() {
	db, err := rueidis.NewClient(rueidis.MustParseURL(os.Getenv("REDIS_URL")))
	if err != nil {
		log.Fatal(err)
	}
	for n := 0; ; n++ {
		if err := work(context.Background(), db, os.Getenv("KEY"), strconv.Itoa(n)); err != nil {
			fmt.Println("error:", err)
		} else {
			fmt.Println("acknowledged", n)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func work(ctx context.Context, db rueidis.Client, key, n string) error {
	if err := db.Do(ctx, db.B().Rpush().Key(key+":jobs").Element(n).Build()).Error(); err != nil {
		return err
	}
	popped, err := db.Do(ctx, db.B().Blpop().Key(key+":jobs").Timeout(0).Build()).AsStrSlice()
	if err != nil {
		return err
	}
	return db.Do(ctx, db.B().Rpush().Key(key).Element(popped[1]).Build()).Error()
}
