// Package members has the people who use Spoor: their accounts, roles, invitations and sessions.
//
// Everything is stored as documents, so a member can use any node of a cluster, and stays signed in when one fails.
// Passwords are stored as Argon2id hashes, and the tokens of sessions and invitations as SHA-256.
package members

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/mail"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/maypok86/otter/v2"

	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
)

var memberSpec = docstore.Spec[Member]{
	Kind: "member", Noun: "member", ErrorCode: "bad_member", Limits: docstore.Limits{Documents: MaxMembers, Bytes: docstore.MaxBytes},
	References: func(m *Member) []docstore.Ref {
		roles := append(slices.Sorted(maps.Values(m.Projects)), m.Role)
		return docstore.RefsTo(roleSpec.Kind, slices.DeleteFunc(roles, func(role string) bool { return LevelOf(role) != auth.Open })...)
	},
	NoPersonalData: true, // members are the team, not tracked persons
	Rebuild:        docstore.RebuildSecrets, GrantsAccess: true,
	// Passwords and recovery codes are hashes, and passkeys are public keys. The second factor stays required.
	Withhold: func(_ string, m *Member) (*Member, string) {
		m.TwoFactor.Pending = ""
		if m.TwoFactor.Secret == "" {
			return m, ""
		}
		m.TwoFactor.Secret, m.TwoFactor.Passkeys = "", true
		return m, "cannot use their authenticator app (" + m.Email + "); they sign in with a recovery code or a passkey, or an owner resets two-factor authentication"
	},
	Admit: admitMember,
	Stamp: func(m *Member, name string, version uint64) { m.ID, m.version = name, version },
	Title: func(m *Member) string { return m.Email },
}

// admitMember keeps an admin from restoring an owner whose password they know, and addresses unique.
func admitMember(r *api.Request, others []docstore.Document, m *Member) error {
	if !r.IsOwner {
		return errors.New("only an owner can restore members")
	}
	needle, _ := jsontext.AppendQuote([]byte(`"email":`), m.Email)
	if slices.ContainsFunc(others, func(d docstore.Document) bool { return bytes.Contains(d.Value, needle) }) {
		return fmt.Errorf("%s already has another account on this server", m.Email)
	}
	return nil
}

// Sessions and invitations are not for a rebuild, which would bring back those that have ended since the archive was written.
var (
	sessionSpec = docstore.Spec[Session]{
		Kind: "session", Noun: "session", Limits: docstore.Limits{Documents: maxAllSessions, Bytes: 64 << 10},
		NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildNone,
		Stamp: func(s *Session, name string, _ uint64) { s.ID = name },
	}
	invitationSpec = docstore.Spec[Invitation]{
		Kind: "invitation", Noun: "open invitation", Limits: docstore.Limits{Documents: maxInvitations, Bytes: 16 << 10},
		NoReferences:   true, // it expires by itself, and its role is checked when it is accepted
		NoPersonalData: true, Rebuild: docstore.RebuildNone,
	}
)

// Limits.
const (
	MaxMembers    = 10_000
	MaxNameBytes  = 100
	MaxEmailBytes = 254
)

// Member is a person with an account.
type Member struct {
	ID    string `json:"id,omitzero"` // from the name of the document
	Email string `json:"email"`       // in lower case; unique
	Name  string `json:"name"`
	// Role is the role in the default project, and Projects has those in others. "" is none. An owner has that role everywhere.
	Role     string            `json:"role"`
	Projects map[string]string `json:"projects,omitzero"`
	Created  time.Time         `json:"created"`
	Disabled bool              `json:"disabled,omitzero"`
	// MadeIn is the project whose admin has invited the person. That admin may have used the link, so the account gets a role
	// elsewhere only after the person has confirmed it, which makes this "".
	MadeIn string `json:"made_in,omitzero"`
	// Sponsors are the IDs of the members who may have chosen the password, see addSponsor.
	Sponsors []string `json:"sponsors,omitempty"`

	Password string `json:"password,omitzero"` // Argon2id; "" without one
	// Subject identifies the member at the identity provider; "" if they never signed in there.
	Subject string `json:"subject,omitzero"`
	// RoleOfGroup: Role comes from a group at the identity provider, and goes with it.
	RoleOfGroup bool `json:"role_of_group,omitzero"`

	TwoFactor twoFactor `json:"two_factor,omitzero"`
	Passkeys  []passkey `json:"passkeys,omitempty"`

	version uint64 // of the document that was read; 0 for a new account
}

// Display is how others see the member: by name, or by address without one.
func (m *Member) Display() string { return cmp.Or(m.Name, m.Email) }

// Options configure Members.
type Options struct {
	Random io.Reader
	Now    func() time.Time
}

// Members manages the accounts, as one project sees them: roles are those in this project. All projects share the accounts.
type Members struct {
	*accounts
	project string // "" for the default one
}

type accounts struct {
	documents   *docstore.Store
	members     *docstore.Collection[Member]
	roles       *docstore.Collection[Role]
	sessions    *docstore.Collection[Session]
	invitations *docstore.Collection[Invitation]
	opts        Options
	// writing is held from reading documents until the next version is stored. All writes go through the leader.
	writing    sync.Mutex
	hashing    chan struct{} // holds a token for each password that is being hashed, which takes memory
	attempts   attempts
	ceremonies ceremonies
	index      atomic.Pointer[index] // nil until somebody is looked up
	projects   sync.Map              // its keys are the *API of the projects that run
}

// index finds members by address. Behind a proxy that names them, every request does that.
type index struct {
	changed  uint64            // of the store
	ids      map[string]string // by address
	hasOwner bool              // who can sign in
}

// New returns the members in a store.
func New(documents *docstore.Store, opts Options) *Members {
	return &Members{accounts: &accounts{
		documents: documents, members: docstore.Open(documents, &memberSpec), roles: docstore.Open(documents, &roleSpec),
		sessions: docstore.Open(documents, &sessionSpec), invitations: docstore.Open(documents, &invitationSpec),
		opts: opts, hashing: make(chan struct{}, maxHashing),
		ceremonies: ceremonies{otter.Must(&otter.Options[string, ceremony]{MaximumSize: maxCeremonies})},
	}}
}

// In returns the same members with their roles in another project.
func (s *Members) In(project string) *Members { return &Members{s.accounts, project} }

// HasAny reports whether somebody has an account.
func (s *Members) HasAny() bool { return s.members.Len() > 0 }

// HasOwner reports whether there is an owner who can sign in.
func (s *Members) HasOwner() bool { return s.indexed().hasOwner }

// Changed returns a number that grows with every change.
func (s *Members) Changed() uint64 { return s.documents.Index() }

// RoleOf returns the role of a member in this project.
func (s *Members) RoleOf(m *Member) *Role { return s.Role(s.roleName(m)) }

func (s *Members) roleName(m *Member) string {
	if s.project == "" || m.Role == Owner {
		return m.Role
	}
	return m.Projects[s.project]
}

// mustConfirm reports whether a member has to confirm the account before it gets a role in this project.
func (s *Members) mustConfirm(m *Member, role string) bool {
	return m.MadeIn != "" && (role == Owner || m.MadeIn != s.project && s.roleName(m) == "")
}

// setRole changes the role of a member in this project.
func (s *Members) setRole(m *Member, role string) {
	if s.project == "" || role == Owner {
		m.Role = role
		return
	}
	m.Projects = maps.Clone(m.Projects)
	if m.Projects == nil {
		m.Projects = map[string]string{}
	}
	m.Projects[s.project] = role
}

// ByID returns a member, or nil.
func (s *Members) ByID(id string) *Member { return s.members.Find(id) }

// ByEmail returns the member with an address as somebody has entered it, or nil.
func (s *Members) ByEmail(entered string) *Member {
	return s.byEmail(strings.ToLower(strings.TrimSpace(entered)))
}

func (s *Members) byEmail(email string) *Member { return s.ByID(s.indexed().ids[email]) }

// IsBlocked reports whether an address is that of a member who is blocked, or has lost all roles.
func (s *Members) IsBlocked(email string) bool {
	m := s.ByEmail(email)
	return m != nil && (m.Disabled || !m.hasRole())
}

// indexed returns the index of all members as of now.
func (s *Members) indexed() *index {
	changed := s.documents.Index() // before the list, so that no change is missed
	if known := s.index.Load(); known != nil && known.changed == changed {
		return known
	}
	current := &index{changed: changed, ids: map[string]string{}}
	for _, m := range s.members.All() {
		current.ids[m.Email] = m.ID
		current.hasOwner = current.hasOwner || m.Role == Owner && !m.Disabled
	}
	s.index.Store(current)
	return current
}

// proxyPrefix begins the ID of a person without an account whom a proxy has named.
const proxyPrefix = "proxy:"

// Named returns the member with an email address that a trusted proxy has checked. Without an account, the person has a
// role in the default project, or nil is returned if that is "".
func (s *Members) Named(email, role string) *Member {
	email, err := parseEmail(email)
	if err != nil {
		return nil
	}
	if m := s.byEmail(email); m != nil {
		if m.Disabled {
			return nil
		}
		return m
	}
	if role == "" {
		return nil
	}
	return &Member{ID: proxyPrefix + email, Email: email, Role: role}
}

func (s *Members) find(matches func(*Member) bool) *Member {
	all := s.members.All()
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return all[i]
	}
	return nil
}

// put stores an account, unless it has changed since it was read: a change whose outcome was unknown can be stored late.
func (s *Members) put(ctx context.Context, m *Member) error {
	was := s.ByID(m.ID)
	if _, err := s.members.PutIf(ctx, m.ID, m.version, m); err != nil {
		return err
	}
	return s.cancelInvitations(ctx, was, m)
}

// view is a member as the API shows it.
type view struct {
	ID         string    `json:"id"`
	Index      uint64    `json:"index,omitzero"` // log index of the last change of the account
	Email      string    `json:"email"`
	Name       string    `json:"name"`
	Role       string    `json:"role"`
	Created    time.Time `json:"created"`
	Disabled   bool      `json:"disabled,omitzero"`
	TwoFactor  bool      `json:"two_factor"`
	Provider   bool      `json:"provider,omitzero"` // belongs to a person at the identity provider
	LastSignIn time.Time `json:"last_sign_in,omitzero"`
	Sponsors   []string  `json:"sponsors,omitempty"`
}

func (s *Members) view(m *Member, signIns map[string]time.Time) view {
	return view{
		ID: m.ID, Index: m.version, Email: m.Email, Name: m.Name, Role: s.roleName(m), Created: m.Created, Disabled: m.Disabled,
		TwoFactor: m.TwoFactor.isOn(), Provider: m.Subject != "", LastSignIn: signIns[m.ID], Sponsors: m.Sponsors,
	}
}

// List returns all members by name, the open invitations, and the custom roles.
func (s *Members) List(*api.Request) (any, error) {
	signIns := map[string]time.Time{}
	for _, session := range s.sessions.All() {
		if session.Created.After(signIns[session.Member]) {
			signIns[session.Member] = session.Created
		}
	}
	views := []view{}
	for _, m := range s.members.All() {
		if s.project == "" || s.roleName(m) != "" {
			views = append(views, s.view(m, signIns))
		}
	}
	slices.SortFunc(views, func(a, b view) int {
		return cmp.Or(cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)), cmp.Compare(a.Email, b.Email))
	})
	return struct {
		Members     []view           `json:"members"`
		Invitations []invitationView `json:"invitations"`
		Roles       []*Role          `json:"roles"` // custom ones
		LeftBehind  []leftGrant      `json:"left_behind"`
	}{views, s.openInvitations(), s.roles.All(), s.leftBehind()}, nil
}

// Put changes name, role and state of a member.
func (s *Members) Put(c *api.Request) (any, error) {
	var change struct {
		Name     *string `json:"name"`
		Role     *string `json:"role"`
		Disabled *bool   `json:"disabled"`
		Provider *bool   `json:"provider"` // false: the account no longer belongs to a person at the identity provider
	}
	if err := api.Decode(c.Body, &change, "bad_member", `the body must be like {"role":"viewer"}`); err != nil {
		return nil, err
	}
	if change.Provider != nil && *change.Provider {
		return nil, api.Fail(http.StatusBadRequest, "bad_member", "provider can only become false; it becomes true when the person signs in there")
	}
	if change.Name != nil || change.Disabled != nil || change.Provider != nil {
		if err := s.mayChangeAccount(c); err != nil {
			return nil, err
		}
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	m, err := s.changeable(c)
	if err != nil {
		return nil, err
	}
	was := *m
	if change.Name != nil {
		m.Name = strings.TrimSpace(*change.Name)
	}
	if change.Role != nil && *change.Role != "" && s.mustConfirm(m, *change.Role) {
		return nil, api.Fail(http.StatusBadRequest, "bad_member", "this account is from the project %s; invite %s, so that the person confirms it", m.MadeIn, m.Email)
	}
	if change.Role != nil {
		s.setRole(m, *change.Role)
		m.RoleOfGroup = m.RoleOfGroup && s.project != "" // until the next sign-in of somebody who is still in a group
	}
	if change.Provider != nil {
		m.Subject = ""
	}
	if change.Disabled != nil {
		m.Disabled = *change.Disabled
	}
	if err := s.check(m); err != nil {
		return nil, err
	}
	if change.Role != nil {
		if err := s.mayGive(c, *change.Role); err != nil {
			return nil, err
		}
	}
	if (m.Role != Owner || m.Disabled) && s.isLastOwner(&was) {
		return nil, errLastOwner()
	}
	if err := s.put(c.Context, m); err != nil {
		return nil, err
	}
	if m.Disabled {
		if err := s.endSessions(c.Context, m.ID, ""); err != nil {
			return nil, err
		}
	}
	c.Version = &m.version
	return s.view(m, nil), nil
}

// Delete removes the account of a member, and ends their sessions. In other projects than the default one, it only takes away
// the role there.
func (s *Members) Delete(c *api.Request) (any, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	m, err := s.changeable(c)
	if err != nil {
		return nil, err
	}
	if s.project != "" && m.Role != Owner {
		s.setRole(m, "")
		return api.Deleted, s.put(c.Context, m)
	}
	if s.isLastOwner(m) {
		return nil, errLastOwner()
	}
	if _, err := s.members.Remove(c); err != nil {
		return nil, err
	}
	if err := errors.Join(s.cancelInvitations(c.Context, m, nil), s.endSessions(c.Context, m.ID, "")); err != nil {
		return nil, err
	}
	return api.Deleted, nil
}

// changeable returns the member in the path if the caller may change it: only owners can change owners.
func (s *Members) changeable(c *api.Request) (*Member, error) {
	m := s.ByID(c.Name)
	if m == nil {
		return nil, api.Fail(http.StatusNotFound, "not_found", "no member has the ID %.100q; GET /api/members lists them", c.Name)
	}
	return m, cmp.Or(s.mayGive(c, m.Role), c.CheckVersion("member", m.version))
}

// mayGive returns an error if the caller may not manage members of a role.
func (s *Members) mayGive(c *api.Request, role string) error {
	if role != Owner || c.IsOwner {
		return nil
	}
	return api.Fail(http.StatusForbidden, "forbidden", "only an owner can do this for owners")
}

// mayChangeAccount returns an error if the caller may only give roles: an admin of one project must not get into another one
// with the account of somebody else, or by changing what a role hides there.
func (s *Members) mayChangeAccount(c *api.Request) error {
	if s.project == "" || s.mayGive(c, Owner) == nil {
		return nil
	}
	return api.Fail(http.StatusForbidden, "forbidden", "admins of the default project manage accounts and custom roles; here, you can give members a role")
}

func (s *Members) isLastOwner(m *Member) bool {
	return m.Role == Owner && !m.Disabled && s.find(func(other *Member) bool {
		return other.ID != m.ID && other.Role == Owner && !other.Disabled
	}) == nil
}

func errLastOwner() error {
	return api.Fail(http.StatusConflict, "last_owner", "this is the only owner; make another member an owner first")
}

func (s *Members) check(m *Member) error {
	if !api.IsLine(m.Name, 0, MaxNameBytes) {
		return api.Fail(http.StatusBadRequest, "bad_member", "a name must be one line of at most %d bytes", MaxNameBytes)
	}
	if role := s.roleName(m); role != "" && s.Role(role).Level == auth.Open {
		return s.errUnknownRole(role)
	}
	return nil
}

// parseEmail returns an address in lower case, without a name.
func parseEmail(text string) (string, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	parsed, err := mail.ParseAddress(text)
	if err != nil || parsed.Address != text || !api.IsLine(text, 3, MaxEmailBytes) {
		return "", api.Fail(http.StatusBadRequest, "bad_member", "%.100q is not an email address", text)
	}
	return text, nil
}
