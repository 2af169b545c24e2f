package members

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"spoor/server/core/api"
	"spoor/server/core/auth"
)

const (
	invitationLife = 7 * 24 * time.Hour
	resetLife      = 24 * time.Hour
	maxInvitations = 1000
)

// Invitation lets whoever has its token create an account, or choose a new password for one.
type Invitation struct {
	Email string `json:"email,omitzero"` // "": the new member chooses it
	Role  string `json:"role,omitzero"`
	// Project is where the role counts; "" for the default project.
	Project string    `json:"project,omitzero"`
	By      string    `json:"by,omitzero"` // name of who invited
	Ends    time.Time `json:"ends"`

	// Creator and Key are who made the link, see api.Request. It works only as long as they could make it again.
	Creator string `json:"creator,omitzero"`
	Key     string `json:"key,omitzero"`
	// Unconfirmed is set if an admin of only this project invited the person, see Member.MadeIn.
	Unconfirmed bool `json:"unconfirmed,omitzero"`

	// Member is the account that gets a new password; "" for a new one.
	Member string `json:"member,omitzero"`
	// GivesRole: this account gets the role, too.
	GivesRole bool `json:"gives_role,omitzero"`
	// TwoFactorOff turns off two-factor authentication, for members who have lost their device.
	TwoFactorOff bool `json:"two_factor_off,omitzero"`
}

type invitationView struct {
	ID    string    `json:"id"`
	Email string    `json:"email"`
	Role  string    `json:"role"`
	By    string    `json:"by"`
	Ends  time.Time `json:"ends"`
}

func (s *Members) openInvitations() []invitationView {
	views := []invitationView{}
	for _, d := range s.invitations.Entries() {
		if i := d.Value; (i.Member == "" || i.GivesRole) && i.Project == s.project && s.isOpen(i) {
			views = append(views, invitationView{shortID(d.Name), i.Email, i.Role, i.By, i.Ends})
		}
	}
	slices.SortFunc(views, func(a, b invitationView) int { return cmp.Or(cmp.Compare(a.Email, b.Email), cmp.Compare(a.ID, b.ID)) })
	return views
}

// Invite creates an invitation. Its token is in this response only.
func (s *Members) Invite(c *api.Request) (any, error) {
	var i Invitation
	var request struct {
		Email string `json:"email"`
		Role  string `json:"role"`
	}
	if err := api.Decode(c.Body, &request, "bad_member", `the body must be like {"email":"anna@shop.example","role":"viewer"}`); err != nil {
		return nil, err
	}
	var err error
	if i.Email, err = parseEmail(request.Email); err != nil {
		return nil, err
	}
	if i.Role = request.Role; s.Role(i.Role).Level == auth.Open {
		return nil, s.errUnknownRole(i.Role)
	}
	if err := s.mayGive(c, i.Role); err != nil {
		return nil, err
	}
	if i.Role != Owner && !s.HasAny() { // the first account closes the server
		return nil, api.Fail(http.StatusConflict, "first_member", "the first member must be an owner, who can invite others")
	}
	switch m := s.byEmail(i.Email); {
	case m == nil:
	case s.mustConfirm(m, i.Role):
		i.Member = m.ID
		i.GivesRole = true
	case s.roleName(m) == "":
		return s.welcome(c, m.ID, i.Role)
	default:
		return nil, api.Fail(http.StatusConflict, "member_exists", "%s already has an account", i.Email)
	}
	if s.members.Len() >= MaxMembers {
		return nil, api.Fail(http.StatusConflict, "too_many_documents", "there are %d members, which is the limit", MaxMembers)
	}
	i.Project = s.project
	i.Unconfirmed = s.project != "" && !c.IsOwner
	i.By = c.Caller
	i.Ends = c.Now.Add(invitationLife).UTC().Truncate(time.Second)
	return s.invite(c, i)
}

// welcome gives a member of other projects a role in this one. They need no link.
func (s *Members) welcome(c *api.Request, id, role string) (any, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	m := s.ByID(id) // again, since another request may have changed the account
	if m == nil {
		return nil, api.Fail(http.StatusNotFound, "not_found", "the account was just deleted; invite the person again")
	}
	s.setRole(m, role)
	if err := s.put(c.Context, m); err != nil {
		return nil, err
	}
	return invitationView{Email: m.Email, Role: role, By: c.Caller}, nil
}

// Reset creates a link with which a member chooses a new password.
func (s *Members) Reset(c *api.Request) (any, error) {
	var request struct {
		TwoFactorOff bool `json:"two_factor_off"`
	}
	if err := api.DecodeOptional(c.Body, &request, "bad_member", `the body must be like {"two_factor_off":true}`); err != nil {
		return nil, err
	}
	m, err := s.changeable(c)
	if err == nil {
		err = s.mayChangeAccount(c)
	}
	if err != nil {
		return nil, err
	}
	return s.invite(c, Invitation{
		Email: m.Email, Member: m.ID, Role: m.Role, By: c.Caller, TwoFactorOff: request.TwoFactorOff, Ends: c.Now.Add(resetLife).UTC().Truncate(time.Second),
	})
}

func (s *Members) invite(c *api.Request, i Invitation) (any, error) {
	i.Creator, i.Key = c.Creator, c.KeyID
	token, err := s.putInvitation(c.Context, i)
	if err != nil {
		return nil, err
	}
	return struct {
		invitationView
		Token string `json:"token"`
	}{invitationView{shortID(auth.Hash(token)), i.Email, i.Role, i.By, i.Ends}, token}, nil
}

func (s *Members) putInvitation(ctx context.Context, i Invitation) (token string, err error) {
	token = auth.NewToken(s.opts.Random)
	s.writing.Lock()
	defer s.writing.Unlock()
	for _, d := range s.invitations.AllStored() {
		other := s.invitations.Value(d.Name)
		isReplaced := other.Email == i.Email && other.Member == i.Member && other.Project == i.Project
		if !isReplaced && other.Ends.After(s.opts.Now()) {
			continue
		}
		if err := s.invitations.Delete(ctx, d.Name); err != nil {
			return "", err
		}
	}
	_, err = s.invitations.Put(ctx, auth.Hash(token), &i)
	return token, err
}

// Revoke makes an invitation invalid.
func (s *Members) Revoke(c *api.Request) (any, error) {
	for _, d := range s.invitations.AllStored() {
		if shortID(d.Name) == c.Name {
			c.Name = d.Name
			_, err := s.invitations.Remove(c)
			return map[string]bool{"revoked": true}, err
		}
	}
	return nil, api.Fail(http.StatusNotFound, "not_found", "no open invitation has the ID %.40q", c.Name)
}

// Invitation returns the invitation of a token.
func (s *Members) Invitation(token string) (*Invitation, error) {
	if i := s.invitations.Find(auth.Hash(token)); i != nil && s.isOpen(i) {
		return i, nil
	}
	return nil, api.Fail(http.StatusNotFound, "no_invitation", "this link has expired or was used; ask for a new one")
}

// invitationFor returns the open invitation of an email address, and the name of its document.
func (s *Members) invitationFor(email string) (i *Invitation, name string) {
	for _, d := range s.invitations.Entries() {
		if i := d.Value; i.Member == "" && i.Email == email && s.isOpen(i) {
			return i, d.Name
		}
	}
	return nil, ""
}

// Acceptance is what somebody enters who follows the link of an invitation.
type Acceptance struct {
	Token    string `json:"token"`
	Email    string `json:"email"` // only if the invitation has none
	Name     string `json:"name"`
	Password string `json:"password"`
	Code     string `json:"-"` // of two-factor authentication, if an account that has it gets a new password
}

// Accept creates the account of an invitation, or sets the new password of one, and returns the token of a new session.
func (s *Members) Accept(ctx context.Context, a Acceptance, from Client) (token string, m *Member, err error) {
	if m, err = s.accept(ctx, a, from); err != nil {
		return "", nil, err
	}
	token, err = s.Open(ctx, m, from, "")
	return token, m, err
}

func (s *Members) accept(ctx context.Context, a Acceptance, from Client) (*Member, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	i, err := s.Invitation(a.Token)
	if err != nil {
		return nil, err
	}
	m := s.ByID(i.Member)
	switch {
	case i.Member != "" && m == nil:
		return nil, api.Fail(http.StatusNotFound, "no_invitation", "this account was deleted")
	case i.Member != "" && m.Role == Owner && i.Role != Owner: // the link may be from an admin, who cannot make one for an owner
		return nil, api.Fail(http.StatusNotFound, "no_invitation", "this link is from before the member became an owner; ask for a new one")
	case i.Member == "":
		if m, err = s.newMember(cmp.Or(i.Email, a.Email), a.Name, i); err != nil {
			return nil, err
		}
	}
	if err := checkPassword(a.Password, m.Email); err != nil {
		return nil, err
	}
	if m.Password, err = s.hash(ctx, a.Password); err != nil {
		return nil, err
	}
	s.addSponsor(m, i.Creator)
	if i.TwoFactorOff || i.GivesRole {
		m.TwoFactor = twoFactor{}
		m.Passkeys = nil
	}
	if i.GivesRole {
		s.In(i.Project).setRole(m, i.Role)
	}
	if i.Member != "" {
		m.MadeIn = ""
	}
	if m.TwoFactor.isOn() { // otherwise, the link alone would be enough
		now := s.opts.Now()
		if err := s.attempts.try(m.Email, from.Address, now, func() error { return m.TwoFactor.check(a.Code, now) }); err != nil {
			return nil, err
		}
	}
	// The invitation goes first: if the second write fails, nobody can use the link twice.
	if err := s.invitations.Delete(ctx, auth.Hash(a.Token)); err != nil {
		return nil, err
	}
	if err := s.put(ctx, m); err != nil {
		return nil, err
	}
	return m, s.endSessions(ctx, m.ID, "")
}

// newMember returns an account with the role of an invitation. It is not stored yet.
func (s *Members) newMember(email, name string, i *Invitation) (*Member, error) {
	email, err := parseEmail(email)
	if err != nil {
		return nil, err
	}
	if s.byEmail(email) != nil {
		return nil, api.Fail(http.StatusConflict, "member_exists", "%s already has an account", email)
	}

	m := &Member{ID: auth.NewID(s.opts.Random), Email: email, Name: strings.TrimSpace(name), Created: s.opts.Now().UTC().Truncate(time.Second)}
	s.In(i.Project).setRole(m, i.Role)
	if i.Unconfirmed {
		m.MadeIn = i.Project
	}
	return m, s.check(m)
}

// InviteFirstOwner returns the token of a link that creates the first account, for a new server that other machines can reach.
func (s *Members) InviteFirstOwner(ctx context.Context) (token string, err error) {
	return s.putInvitation(ctx, Invitation{Role: Owner, Ends: s.opts.Now().Add(invitationLife).UTC().Truncate(time.Second)})
}
