// Uses go-redis with nothing but a URL; see proxy_test.go.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	options, err := redis.ParseURL(os.Getenv("REDIS_URL"))
	if err != nil {
		log.Fatal(err)
	}
	db := redis.NewClient(options)
	for n := 0; ; n++ {
		if err := db.RPush(context.Background(), os.Getenv("KEY"), n).Err(); err != nil {
			log.Fatal(err)
		}
		fmt.Println("acknowledged", n)
		time.Sleep(5 * time.Millisecond)
	}
}
