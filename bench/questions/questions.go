// Package questions contains the queries that measure Spoor's speed, with a target time for each.
// Every query runs warm several times, and the median counts.
package questions

import (
	"fmt"
	"strings"
	"time"

	"spoor/internal/workload"
)

// Question is a query with its target.
type Question struct {
	Name string
	Text string        // the query, over the days of the workload
	Mark time.Duration // target for MarkEvents events
}

// MarkEvents is the size of the workload for the targets: 200,000 users in 30 days, on two cores.
const MarkEvents = 10_000_000

// Time ranges and steps of the queries, for the default days of the workload.
const (
	month   = " from 2026-05-01 to 2026-05-31"
	tenDays = " from 2026-05-11 to 2026-05-21"
	oneDay  = " from 2026-05-11 to 2026-05-12"
	// Product is a product of every workload.
	Product = "sku-10079190"
	// ProductPattern and PathPattern are the regular expressions of the questions.
	ProductPattern = "sku-1.*7$"
	PathPattern    = "^/orders/[0-9]+7$"

	shopping = "view_product -> add_to_cart -> checkout_started -> purchase_completed"
	longWay  = "page_viewed -> search -> category_viewed -> product_list_filtered -> product_clicked -> view_product -> image_zoomed" +
		" -> review_read -> wishlist_added -> add_to_cart -> cart_viewed -> coupon_applied -> remove_from_cart -> experiment_viewed" +
		" -> banner_clicked -> notification_opened -> checkout_started -> shipping_selected -> payment_entered -> purchase_completed"
)

// AveragePerson is a query for a user with an average number of events.
var AveragePerson = fmt.Sprintf("users of any exactly %d where userId exists%s limit 1", workload.EventsPerPerson, month)

// All returns all questions, for a workload with paths. person is the userId for the history of one user.
func All(person string) []Question {
	const ms = time.Millisecond
	return []Question{
		{"4-step funnel, 7 days, all users", "funnel " + shopping + " within 7d" + month, 30 * ms},
		{"same by context.device", "funnel " + shopping + " within 7d by context.device" + month, 45 * ms},
		{"same where category and country", "funnel " + shopping +
			` within 7d where properties.category = "shoes" and context.country = "DE"` + month, 30 * ms},
		{"20-step funnel", "funnel " + longWay + " within 30d" + month, 100 * ms},
		{"30 x 30 daily retention", "retention view_product -> any every day for 30" + month, 5 * ms},
		{"sessions, 30 min gap, all events", "sessions gap 30m" + month, 40 * ms},
		{"unique users per day", "trend users of any every day" + month, 5 * ms},
		{"events by name and day", "trend count of any by eventName every day limit 100" + month, 3 * ms},
		{"top 20 values of a property, 10 days", "top properties.category of view_product limit 20" + tenDays, 5 * ms},
		{"history of one user", fmt.Sprintf("events of any user %q limit 10000", person) + month, 2 * ms},
		{"last-touch attribution, 7 days", "attribution purchase_completed by context.campaign touch page_viewed model last_touch lookback 7d" + month, 25 * ms},
		{"events per minute, one day", "trend count of any every 1m" + oneDay, 20 * ms},
		{"unique users by country", "trend users of any by context.country limit 100" + month, 100 * ms},
		{"revenue by category and week", "trend sum(price) of purchase_completed by category every week limit 100" + month, 50 * ms},
		{"95th percentile of price by category", "trend p95(price) of view_product by category limit 100" + month, 100 * ms},
		{"average price per day", "trend avg(price) of any every day" + month, 100 * ms},
		{"events of one product per day", `trend count of any where productId = "` + Product + `" every day` + month, 30 * ms},
		{"products that match a regular expression", `trend count of any where productId matches "` + ProductPattern + `"` + month, 50 * ms},
		{"anonymousId contains a text, by country", `trend count of any where anonymousId contains "ab1" by context.country limit 100` + month, 200 * ms},
		{"price range by device", "trend count of any where price >= 20 and price < 50 by context.device" + month, 100 * ms},
		{"top 20 products", "top productId of any limit 20" + month, 200 * ms},
		{"top 20 paths", "top properties.path of page_viewed limit 20" + month, 100 * ms},
		{"paths that match a regular expression", `trend count of page_viewed where properties.path matches "` + PathPattern + `"` + month, 100 * ms},
		{"distinct products per day", "trend distinct(productId) of any every day" + month, 100 * ms},
		{"funnel in strict order", "funnel view_product -> add_to_cart -> cart_viewed order strict within 7d" + month, 1000 * ms},
		{"latest events of one product", `events of any where productId = "` + Product + `" newest limit 100` + month, 50 * ms},
	}
}

// Period names a period in results that are compared: its day, and its time if that is not midnight.
func Period(start time.Time) string {
	return strings.TrimSuffix(start.UTC().Format("2006-01-02 15:04"), " 00:00")
}
