package workload

import (
	"strconv"
	"time"
)

// details is what Config.Details adds to an event. It derives from the event's ID, so that a stream has the
// same events with and without it.
type details struct {
	page     string // path
	referrer string // "" for a direct visit
	order    []orderLine
}

// orderLine is a product of an order.
type orderLine struct {
	item     *item
	quantity int32
}

const shopAddress = "https://shop.example"

var (
	referrers = choices{
		[]string{"", "https://www.google.com/", "https://www.instagram.com/", "https://www.bing.com/", "https://runners.example/"},
		newLottery(40, 32, 14, 6, 8),
	}
	articles = choices{
		[]string{"find-your-shoe-size", "ten-gifts-under-20", "care-for-leather", "pack-light", "first-marathon"},
		newLottery(34, 26, 18, 13, 9),
	}
	// pages are the pages of events that do not belong to a product or category.
	pages = map[eventKind]string{
		searched: "/search", listFiltered: "/search", cartViewed: "/cart", removeFromCart: "/cart",
		couponApplied: "/cart", checkoutStarted: "/checkout", shippingSelected: "/checkout/shipping",
		paymentEntered: "/checkout/payment", purchaseCompleted: "/checkout/thanks", signedUp: "/signup",
		loggedIn: "/login", orderTracked: "/orders", refundRequested: "/orders", supportOpened: "/help",
	}
	styles = [...]string{
		"Classic", "Trail", "City", "Vintage", "Ultralight", "Everyday", "Studio", "Junior", "Nordic", "Travel",
		"Weekend", "Signature",
	}
	nouns = map[string]string{ // by category
		"shoes": "sneakers", "dresses": "dress", "electronics": "headphones", "home_and_living": "lamp",
		"sports": "yoga mat", "beauty": "soap", "toys": "puzzle", "books": "notebook", "garden": "planter",
		"watches": "watch", "bags": "backpack", "groceries": "coffee",
	}
)

// rngOf returns random numbers that depend on an event alone.
func rngOf(e *Event) rng {
	return rng{scramble(uint64(e.ID[0])<<56 | uint64(e.ID[1])<<48 | uint64(e.ID[2])<<40 | uint64(e.ID[3])<<32 | uint64(e.Time))}
}

// pathOf returns what Config.Paths adds to a page view.
func pathOf(e *Event) string {
	r := rngOf(e)
	switch n := r.below(10); {
	case n < 3:
		return "/orders/" + strconv.FormatUint(r.next()>>24, 10)
	case n < 6:
		return "/lists/" + strconv.FormatUint(r.next()>>16, 36) + "/shared"
	case n < 7:
		return "/blog/" + articles.draw(r.next())
	}
	return "/product/" + strconv.Itoa(int(r.below(2<<r.below(14))))
}

// detail returns the details of an event.
func (g *Generator) detail(e *Event, kind eventKind, referrer string) *details {
	r := rngOf(e)
	d := &details{page: pages[kind], referrer: referrer}
	switch {
	case d.page != "":
	case kind == pageViewed:
		switch n := r.below(100); {
		case n < 40:
			d.page = "/"
		case n < 75:
			d.page = "/category/" + e.Properties.Category
		default:
			d.page = "/blog/" + articles.draw(r.next())
		}
	case e.Properties.Fields&ProductID != 0:
		d.page = "/product/" + e.Properties.ProductID[len("sku-"):]
	case e.Properties.Fields&Category != 0:
		d.page = "/category/" + e.Properties.Category
	default:
		d.page = "/"
	}
	if kind == purchaseCompleted {
		own := item{id: e.Properties.ProductID, category: e.Properties.Category, cents: e.Properties.Cents}
		d.order = append(d.order, orderLine{&own, e.Properties.Quantity})
		for range r.below(6) / 3 * (1 + r.below(2)) { // half of the orders have one product
			d.order = append(d.order, orderLine{&g.shop[r.below(items)*r.below(items)/items], 1})
		}
	}
	return d
}

// appendOrder appends the members that an order has in addition.
func (d *details) appendOrder(dst []byte) []byte {
	if len(d.order) == 0 {
		return dst
	}
	total := int32(0)
	dst = append(dst, `,"products":[`...)
	for i, line := range d.order {
		if i > 0 {
			dst = append(dst, ',')
		}
		total += line.item.cents * line.quantity
		dst = appendText(dst, `{"productId":"`, line.item.id)
		dst = appendText(dst, `,"name":"`, line.item.name())
		dst = appendText(dst, `,"category":"`, line.item.category)
		dst = appendCents(append(dst, `,"price":`...), line.item.cents)
		dst = strconv.AppendInt(append(dst, `,"quantity":`...), int64(line.quantity), 10)
		dst = append(dst, '}')
	}
	return appendCents(append(dst, `],"total":`...), total)
}

// name returns a name such as "Trail sneakers".
func (i *item) name() string {
	number, _ := strconv.Atoi(i.id[len("sku-"):])
	return styles[number%len(styles)] + " " + nouns[i.category]
}

// appendPage appends the members that the context of a web page has in addition.
func (d *details) appendPage(dst []byte) []byte {
	dst = appendText(dst, `,"page":{"url":"`, shopAddress+d.page)
	dst = appendText(dst, `,"path":"`, d.page)
	dst = append(dst, '}')
	if d.referrer != "" {
		dst = appendText(dst, `,"referrer":"`, d.referrer)
	}
	return dst
}

var plans = choices{[]string{"free", "pro", "business"}, newLottery(60, 30, 10)}

// personsPerAccount is the average number of persons per account, of those who belong to one.
const personsPerAccount = 4

// AppendTraits appends an identify call with the traits of a person, without a newline. Persons without a
// userId have none.
func (g *Generator) AppendTraits(dst []byte, person uint32) ([]byte, bool) {
	p := g.persons
	if !p.known(person) {
		return dst, false
	}
	r := rng{trait(p.seed, uint64(person), traitAccount)}
	created := g.config.Start.AddDate(0, 0, -1-int(r.below(400)))
	if person > p.size/2 { // who signs up within the stream
		created = g.config.Start.AddDate(0, 0, int(p.firstShare(person)*float64(g.config.Days)))
	}
	created = created.Add(time.Duration(g.moved) * time.Millisecond)
	dst = appendText(dst, `{"type":"identify","userId":"`, p.userID(person))
	dst = appendText(dst, `,"traits":{"plan":"`, plans.draw(r.next()))
	dst = appendText(dst, `,"createdAt":"`, created.Format(time.DateOnly))
	if r.chance(500) {
		accounts := max(p.size/2/personsPerAccount, 1)
		dst = appendText(dst, `,"groupId":"`, "account-"+padded(uint64(r.below(accounts)), 4))
	}
	return append(dst, "}}"...), true
}
