package loops

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"spoor/bench/questions"
	"spoor/index"
	"spoor/internal/workload"
)

// Loop computes a result with the columns of the benchmark's SQL statements: rows in any order, prices in cents.
type Loop func(t *Table) [][]string

// ByQuestion has the loops by the name of their question.
var ByQuestion = map[string]Loop{
	"events per minute, one day":               (*Table).eventsPerMinute,
	"unique users by country":                  (*Table).usersByCountry,
	"revenue by category and week":             (*Table).revenue,
	"95th percentile of price by category":     (*Table).pricePercentile,
	"average price per day":                    (*Table).averagePrice,
	"events of one product per day":            (*Table).oneProduct,
	"anonymousId contains a text, by country":  (*Table).anonymousIDs,
	"price range by device":                    (*Table).priceRange,
	"distinct products per day":                (*Table).distinctProducts,
	"top 20 products":                          func(t *Table) [][]string { return t.top(&t.product) },
	"top 20 paths":                             func(t *Table) [][]string { return t.top(&t.path) },
	"products that match a regular expression": func(t *Table) [][]string { return t.matches(&t.product, questions.ProductPattern) },
	"paths that match a regular expression":    func(t *Table) [][]string { return t.matches(&t.path, questions.PathPattern) },
}

const (
	minute = 60_000 // milliseconds
	day    = 24 * 60 * minute
	days   = workload.DefaultDays
)

func (t *Table) eventsPerMinute() [][]string {
	const start = 10 * day
	counts := sums(t, day/minute, func(counts []int, from, to int) {
		for _, at := range t.millis[from:to] {
			if at >= start && at < start+day {
				counts[(at-start)/minute]++
			}
		}
	})
	return rows(counts, func(i int) []string { return []string{period(start + i*minute)} })
}

func (t *Table) usersByCountry() [][]string {
	users := t.distinct(len(t.country.texts), t.persons, func(sets []index.Bits, from, to int) {
		persons := t.person[from:to]
		for i, country := range t.country.codes[from:to] {
			sets[country].Set(persons[i])
		}
	})
	return rows(users, t.country.label)
}

func (t *Table) revenue() [][]string {
	const weeks = days/7 + 2
	const sinceMonday = 4 * day // the workload begins on a Friday
	purchase := t.name.byText["purchase_completed"]
	cents := sums(t, len(t.category.texts)*weeks, func(cents []float64, from, to int) {
		for i, name := range t.name.codes[from:to] {
			if name == purchase {
				week := (t.millis[from+i] + sinceMonday) / (7 * day)
				cents[int64(t.category.codes[from+i])*weeks+week] += 100 * t.price[from+i]
			}
		}
	})
	return rows(cents, func(i int) []string { return []string{t.category.texts[i/weeks], period(i%weeks*7*day - sinceMonday)} })
}

func (t *Table) pricePercentile() [][]string {
	view := t.name.byText["view_product"]
	parts := parallel(len(t.millis), func(from, to int) [][]float64 {
		prices := make([][]float64, len(t.category.texts))
		for i, name := range t.name.codes[from:to] {
			if name == view {
				category := t.category.codes[from+i]
				prices[category] = append(prices[category], t.price[from+i])
			}
		}
		return prices
	})
	cents := parallel(len(t.category.texts), func(from, to int) (cents []float64) {
		for category := from; category < to; category++ {
			var prices []float64
			for _, part := range parts {
				prices = append(prices, part[category]...)
			}
			cents = append(cents, 100*quantile(prices, 0.95))
		}
		return cents
	})
	return rows(slices.Concat(cents...), t.category.label)
}

// quantile sorts values and interpolates between the two nearest. It returns 0 if there are none.
func quantile(values []float64, share float64) float64 {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	rank, part := math.Modf(share * float64(len(values)-1))
	low, high := values[int(rank)], values[min(int(rank)+1, len(values)-1)]
	return low + part*(high-low)
}

func (t *Table) averagePrice() [][]string {
	totals := sums(t, 2*days, func(totals []float64, from, to int) {
		millis := t.millis[from:to]
		for i, price := range t.price[from:to] {
			if !math.IsNaN(price) {
				totals[millis[i]/day] += price
				totals[millis[i]/day+days]++
			}
		}
	})
	for d := range days {
		totals[d] = totals[d] / max(totals[days+d], 1) * 100
	}
	return rows(totals[:days], dayLabel)
}

func (t *Table) oneProduct() [][]string {
	wanted, ok := t.product.byText[questions.Product]
	if !ok {
		return nil
	}
	counts := sums(t, days, func(counts []int, from, to int) {
		for i, product := range t.product.codes[from:to] {
			if product == wanted {
				counts[t.millis[from+i]/day]++
			}
		}
	})
	return rows(counts, dayLabel)
}

func (t *Table) matches(c *column, pattern string) [][]string {
	passes := c.matching(regexp.MustCompile(pattern).MatchString)
	counts := sums(t, 1, func(counts []int, from, to int) {
		n := 0
		for _, code := range c.codes[from:to] {
			n += int(passes[code])
		}
		counts[0] = n
	})
	return rows(counts, dayLabel)
}

func (t *Table) anonymousIDs() [][]string {
	passes := t.anonymousID.matching(func(id string) bool { return strings.Contains(id, "ab1") })
	counts := sums(t, len(t.country.texts), func(counts []int, from, to int) {
		for i, id := range t.anonymousID.codes[from:to] {
			if passes[id] != 0 {
				counts[t.country.codes[from+i]]++
			}
		}
	})
	return rows(counts, t.country.label)
}

func (t *Table) priceRange() [][]string {
	counts := sums(t, len(t.device.texts), func(counts []int, from, to int) {
		devices := t.device.codes[from:to]
		for i, price := range t.price[from:to] {
			if price >= 20 && price < 50 {
				counts[devices[i]]++
			}
		}
	})
	return rows(counts, t.device.label)
}

func (t *Table) distinctProducts() [][]string {
	products := t.distinct(days, len(t.product.texts), func(sets []index.Bits, from, to int) {
		millis := t.millis[from:to]
		for i, product := range t.product.codes[from:to] {
			if product != 0 {
				sets[millis[i]/day].Set(product)
			}
		}
	})
	return rows(products, dayLabel)
}

// top returns the 20 most frequent values with their events and users.
func (t *Table) top(c *column) [][]string {
	const limit = 20
	counts := sums(t, len(c.texts), func(counts []int, from, to int) {
		for _, code := range c.codes[from:to] {
			counts[code]++
		}
	})
	var best []int
	for code := 1; code < len(counts); code++ {
		if len(best) == limit && counts[code] < counts[best[limit-1]] {
			continue
		}
		best = append(best, code)
		slices.SortFunc(best, func(a, b int) int { return cmp.Or(counts[b]-counts[a], cmp.Compare(c.texts[a], c.texts[b])) })
		best = best[:min(len(best), limit)]
	}
	rank := make([]uint8, len(c.texts)) // from 1
	for i, code := range best {
		rank[code] = uint8(i + 1)
	}
	users := t.distinct(len(best), t.persons, func(sets []index.Bits, from, to int) {
		persons := t.person[from:to]
		for i, code := range c.codes[from:to] {
			if r := rank[code]; r != 0 {
				sets[r-1].Set(persons[i])
			}
		}
	})
	return rows(users, func(i int) []string { return []string{c.texts[best[i]], strconv.Itoa(counts[best[i]])} })
}

// sums runs a loop that adds to n cells on all cores.
func sums[T int | float64](t *Table, n int, loop func(cells []T, from, to int)) []T {
	const cacheLine = 16 // cells; cores must not share one
	parts := parallel(len(t.millis), func(from, to int) []T {
		cells := make([]T, n, n+cacheLine)
		loop(cells, from, to)
		return cells
	})
	for _, part := range parts[1:] {
		for i, v := range part {
			parts[0][i] += v
		}
	}
	return parts[0]
}

// distinct runs a loop that adds numbers below limit to n sets on all cores, and returns the sizes of the sets.
func (t *Table) distinct(n, limit int, loop func(sets []index.Bits, from, to int)) []int {
	parts := parallel(len(t.millis), func(from, to int) []index.Bits {
		sets := make([]index.Bits, n)
		for i := range sets {
			sets[i] = index.NewBits(limit)
		}
		loop(sets, from, to)
		return sets
	})
	sizes := make([]int, n)
	for i, set := range parts[0] {
		for _, part := range parts[1:] {
			set.Or(part[i])
		}
		sizes[i] = set.Count()
	}
	return sizes
}

// rows returns the cells that are not 0, rounded, each after its label.
func rows[T int | float64](cells []T, label func(cell int) []string) (out [][]string) {
	for i, v := range cells {
		if v != 0 {
			out = append(out, append(label(i), strconv.Itoa(int(math.Round(float64(v))))))
		}
	}
	return out
}

func (c *column) label(code int) []string { return []string{c.texts[code], period(0)} }

func dayLabel(d int) []string { return []string{period(d * day)} }

func period(millis int) string {
	return questions.Period(workload.DefaultStart.Add(time.Duration(millis) * time.Millisecond))
}
