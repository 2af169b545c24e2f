package parser

import (
	"reflect"
	"slices"
	"strings"

	"spoor/engine/query/aggregate"
	"spoor/segment/batch"
)

// ListsPersons reports whether the result names people: it lists them or their events, or values of a field that identifies
// them flow into it.
//
// Every field counts unless it is known to only select or count rows. So a new kind or clause is safe from the start.
func (q *Query) ListsPersons() bool {
	lists := q.Kind == KindEvents || q.Kind == KindUsers
	counted := map[*Field]bool{q.Counting: true}
	walk(reflect.ValueOf(q), func(node any) bool {
		switch node := node.(type) {
		case Expr:
			return false
		case *Funnel:
			counted[&node.Per.Field] = true
			for i := range node.Holding {
				counted[&node.Holding[i]] = true
			}
		case *Measure:
			counted[&node.Field] = node.Agg == aggregate.Distinct
		case *Field:
			lists = lists || !counted[node] && node.identifiesPerson()
		}
		return true
	})
	return lists
}

// Names of fields, as plainName writes them. A path can end with them, as in customer_email and context.device.id.
var (
	// idNames are those under which SDKs and apps copy the userId or the anonymousId.
	idNames = []string{
		"userid", "anonymousid", "anonid", "previousid", "distinctid", "distinctids", "deviceid", "visitorid", "userpseudoid",
		"amplitudeid", "traitsid", "advertisingid", "androidid", "idfa", "idfv",
	}
	contactNames = []string{
		"email", "emails", "emailaddress", "phone", "phonenumber", "customerid", "username", "fullname", "firstname", "lastname",
		"surname", "givenname", "familyname", "street", "streetaddress", "ipaddress", "clientip", "remoteip", "userip", "remoteaddr",
		"sessionid", "devicetoken",
	}
	// contactWords are too short for the end of a longer name.
	contactWords = []string{"ip", "mail", "uid"}
	// contactTraits identify people only as their traits: a product can have a name, too.
	contactTraits = []string{"name", "displayname", "nickname", "address", "mobile"}
)

var withoutPunctuation = strings.NewReplacer("_", "", "-", "", " ", "", ".", "", "$", "", `\`, "")

func plainName(name string) string { return strings.ToLower(withoutPunctuation.Replace(name)) }

func endsWithOneOf(path string, names []string) bool {
	plain := plainName(path)
	return slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(plain, name) })
}

// IsPersonID reports whether the field at a path is the userId, the anonymousId or, by its name, a copy of one.
func IsPersonID(path string) bool { return endsWithOneOf(path, idNames) }

// FullPath is Path, continued into the members of an array.
func (f *Field) FullPath() string {
	path := f.Path
	for _, key := range f.Member {
		path = batch.JoinPath(path, key)
	}
	return path
}

func (f *Field) identifiesPerson() bool {
	path := f.FullPath()
	lastKey := plainName(path[strings.LastIndexByte(path, '.')+1:])
	trait, isTrait := strings.CutPrefix(CanonicalPath(path), "user.")
	if isTrait && slices.Contains(contactTraits, plainName(trait)) {
		return true
	}
	return IsPersonID(path) || endsWithOneOf(path, contactNames) || slices.Contains(contactWords, lastKey)
}

// CanonicalPath returns one path for all places where SDKs put the same value: the IP address, and traits, which Segment's
// SDKs repeat in the context.
func CanonicalPath(path string) string {
	switch path {
	case "context.ipAddress", "properties.$ip", "properties.ip", "user.$ip", "user.ip", "context.traits.ip":
		return "context.ip"
	}
	if trait, isCopy := strings.CutPrefix(path+".", "context.traits."); isCopy {
		return strings.TrimSuffix("user."+trait, ".")
	}
	return path
}
