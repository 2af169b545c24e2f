package members

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"spoor/server/core/api"
)

// An admin who is removed, blocked or demoted must not come back through something that they have created. Their invitations and
// links for new passwords end. Their keys and public links may be in use, so they are listed until another admin revokes them.
// The accounts that they may have set up for themselves look like those of colleagues, so they are only pointed out.

// maxSponsors limits Member.Sponsors. The earliest ones stay.
const maxSponsors = 100

// addSponsor notes that m chooses a password with a link from creator, who could have used the link themselves. So could the
// sponsors of creator: an account in between must not hide them, even after it was deleted.
func (s *Members) addSponsor(m *Member, creator string) {
	if !hasAccount(creator) {
		return
	}
	for _, id := range append([]string{creator}, cmp.Or(s.ByID(creator), &Member{}).Sponsors...) {
		if id != m.ID && len(m.Sponsors) < maxSponsors && !slices.Contains(m.Sponsors, id) {
			m.Sponsors = append(slices.Clip(m.Sponsors), id)
		}
	}
}

// administers reports whether a member, who may be nil, is an admin of a project, and an owner if that is needed.
func (s *Members) administers(m *Member, project string, needsOwner bool) bool {
	if m == nil || m.Disabled {
		return false
	}
	return m.Role == Owner || !needsOwner && s.In(project).roleName(m) == Admin
}

func (s *Members) mayInvite(m *Member, i *Invitation) bool {
	return s.administers(m, i.Project, i.Role == Owner)
}

// hasAccount reports whether a creator is or was a member with an account.
func hasAccount(creator string) bool {
	return creator != "" && !strings.HasPrefix(creator, proxyPrefix)
}

// isOpen reports whether an invitation works. It does not rely on cancelInvitations, which is a second write and can fail.
func (s *Members) isOpen(i *Invitation) bool {
	switch {
	case !i.Ends.After(s.opts.Now()):
		return false
	case i.Key != "":
		return slices.ContainsFunc(s.running(), func(project *API) bool { return project.env.HTTP.Keys.ByID(i.Key) != nil })
	}
	return !hasAccount(i.Creator) || s.mayInvite(s.ByID(i.Creator), i)
}

// cancelInvitations deletes the invitations that a member could make before a change, and cannot make now. Either can be nil.
func (s *Members) cancelInvitations(ctx context.Context, was, now *Member) error {
	if was == nil {
		return nil
	}
	for _, d := range s.invitations.Entries() {
		i := d.Value
		isTheirs := i.Creator == was.ID || i.Creator == "" && i.Key == "" && i.By == was.Display() // earlier releases kept only the name
		if !isTheirs || !s.mayInvite(was, i) || s.mayInvite(now, i) {
			continue
		}
		if err := s.invitations.Delete(ctx, d.Name); err != nil {
			return err
		}
	}
	return nil
}

// running returns the projects that run, by name.
func (s *Members) running() (all []*API) {
	for project := range s.projects.Range {
		all = append(all, project.(*API))
	}
	slices.SortFunc(all, func(a, b *API) int { return cmp.Compare(a.env.Project, b.env.Project) })
	return all
}

// leftGrant is a grant whose creator could no longer create it.
type leftGrant struct {
	api.Grant
	By string `json:"by,omitzero"` // name of the creator; "" if the account was deleted
}

// leftBehind lists such grants. The default project, which manages the accounts, lists those of all projects.
func (s *Members) leftBehind() (left []leftGrant) {
	for _, project := range s.running() {
		env := project.env
		if s.project != "" && env.Project != s.project {
			continue
		}
		for _, g := range env.Grants() {
			m := s.ByID(g.Creator)
			if !hasAccount(g.Creator) || s.administers(m, env.Project, g.ManagesOwners) {
				continue
			}
			if env.Project != s.project {
				g.Project = env.Project
			}
			left = append(left, leftGrant{g, cmp.Or(m, &Member{}).Display()})
		}
	}
	return left
}
