package person

import (
	"cmp"
	"slices"
	"strings"
)

// MaxPlausibleDevices is the number of anonymousIds above which a userId probably belongs to many people.
// Browsers that delete cookies give one person many, too.
const MaxPlausibleDevices = 100

// Guard is part of a log entry. In such an entry, a crowded user, one with more than MaxPlausibleDevices, gets no more
// devices: what it sends from a new one belongs to the device. And a merge keeps the consent of the user. Entries from before
// version 8 have no guard, and keep their meaning.
//
// An entry that is applied again can find a user crowded who was not (see engine/apply.go). It has the same effect because
// the graph remembers every device that the user had used until then: as a link, or as borrowed.
type Guard struct {
	// SharedAccounts are the userIds that may have any number of devices.
	SharedAccounts []string
}

// stops reports whether a user gets no more devices.
func (x *Graph) stops(g *Guard, user uint32) bool {
	return g != nil && x.isCrowded(user) && !slices.Contains(g.SharedAccounts, string(x.users.Text(user)))
}

func (x *Graph) isCrowded(user uint32) bool {
	_, found := x.crowded[x.userPerson[user]]
	return found
}

// leavesToDevice reports whether an event with both ids belongs to the device instead of the user. anon may be unknownID.
func (x *Graph) leavesToDevice(g *Guard, user, anon uint32) bool {
	if anon != unknownID && x.Linked(anon, user) {
		return false
	}
	_, isBorrowed := x.borrowed[pair{user, anon}]
	return x.isSeparated(user, everyDevice) || !isBorrowed && x.stops(g, user)
}

func (x *Graph) borrow(p pair) {
	if _, found := x.borrowed[p]; !found && !x.isCrowded(p.user) {
		x.borrowed[p] = struct{}{}
		x.appendPair(opBorrow, p)
	}
}

// SharedUser is a userId that links an implausible number of devices.
type SharedUser struct {
	UserID  string `json:"userId"`
	Devices int    `json:"devices"`
}

// SharedUsers returns the users that a guard stops, most devices first.
func (x *Graph) SharedUsers(g *Guard) []SharedUser {
	x.RLock()
	defer x.RUnlock()
	var out []SharedUser
	for p := range x.crowded {
		user := x.personUser[p]
		if x.moved.Contains(p) || user == 0 || !x.stops(g, user-1) {
			continue
		}
		out = append(out, SharedUser{
			UserID:  string(x.users.Text(user - 1)),
			Devices: int(x.chain[x.personTail[p]-1].place) + 1,
		})
	}
	slices.SortFunc(out, func(a, b SharedUser) int {
		return cmp.Or(b.Devices-a.Devices, strings.Compare(a.UserID, b.UserID))
	})
	return out
}
