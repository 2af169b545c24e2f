// App sends events of the trials through the SDK for Go. tools/trials/apps.go starts it, and describes what they say to each other.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	spoor "spoor/sdk/go"
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	first, err := strconv.ParseInt(os.Getenv("QUEUED"), 10, 64)
	if err != nil {
		return err
	}
	client, err := spoor.New(spoor.Options{
		Endpoint: os.Getenv("ENDPOINT"), WriteKey: os.Getenv("KEY"), SpoolDir: os.Getenv("SPOOL"),
		Timeout: 10 * time.Second, RetryMax: 2 * time.Second, MaxBlock: time.Minute,
		OnDead: func(dead spoor.Dead) { fmt.Printf("refused %+v\n", dead) },
	})
	if err != nil {
		return err
	}
	var queued atomic.Int64
	queued.Store(first)
	go func() { // until the program is killed
		for range time.Tick(300 * time.Millisecond) {
			n := queued.Load()
			if err := client.Flush(ctx); err != nil {
				log.Fatal(err)
			}
			fmt.Println("delivered", n)
		}
	}()
	for {
		var until int64
		if _, err := fmt.Scan(&until); err != nil {
			return err
		}
		for n := queued.Load(); n < until; n = queued.Add(1) {
			who := spoor.User(fmt.Sprintf("u%d", n%400))
			if err := client.Track(ctx, who, "kept", map[string]any{"client": os.Getenv("CLIENT"), "n": n}); err != nil {
				return err
			}
		}
		fmt.Println("queued", until)
	}
}
