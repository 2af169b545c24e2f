//go:build ignore

// Run sends COUNT events named EVENT to the server at URL with a published client:
//
//	run CLIENT URL EVENT COUNT
package main

import (
	"fmt"
	"os"
	"strconv"

	"github.com/posthog/posthog-go"
	"github.com/segmentio/analytics-go/v3"
)

func main() {
	client, url, event := os.Args[1], os.Args[2], os.Args[3]
	count, err := strconv.Atoi(os.Args[4])
	check(err)
	user, earlier := "user-"+event, "old-"+event
	switch client {
	case "segment":
		c, err := analytics.NewWithConfig("WK", analytics.Config{Endpoint: url})
		check(err)
		check(c.Enqueue(analytics.Identify{UserId: user, Traits: analytics.NewTraits().Set("plan", "pro").Set("seats", 3)}))
		for i := range count {
			check(c.Enqueue(analytics.Track{UserId: user, Event: event, Properties: analytics.NewProperties().Set("n", i)}))
		}
		check(c.Enqueue(analytics.Alias{UserId: user, PreviousId: earlier}))
		check(c.Close())
	case "posthog":
		c, err := posthog.NewWithConfig("phc_x", posthog.Config{Endpoint: url})
		check(err)
		check(c.Enqueue(posthog.Identify{DistinctId: user, Properties: posthog.NewProperties().Set("plan", "pro").Set("seats", 3)}))
		for i := range count {
			check(c.Enqueue(posthog.Capture{DistinctId: user, Event: event, Properties: posthog.NewProperties().Set("n", i)}))
		}
		check(c.Enqueue(posthog.Alias{DistinctId: user, Alias: earlier}))
		check(c.Close())
	}
	fmt.Println("done")
}

func check(err error) {
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}
