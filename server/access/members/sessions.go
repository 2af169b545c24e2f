package members

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"spoor/server/core/api"
	"spoor/server/core/auth"
)

// MaxSessions is how many sessions a member has. The oldest makes room for a new one.
const MaxSessions = 20

const (
	// maxCleared is how many expired sessions of others a sign-in removes: some people never come back.
	maxCleared = 5
	// maxAllSessions leaves room for other documents. The oldest session makes room for a new one.
	maxAllSessions = 50_000
)

const (
	maxTokenBytes   = 64
	maxBrowserBytes = 200
)

// Session is one browser in which a member is signed in.
type Session struct {
	ID      string    `json:"id,omitzero"` // from the name of the document, which is the SHA-256 of the token
	Member  string    `json:"member"`
	Created time.Time `json:"created"`
	Ends    time.Time `json:"ends"`
	Browser string    `json:"browser,omitzero"` // User-Agent
	Address string    `json:"address,omitzero"`
	// IDToken is from the identity provider, which wants it back when the member signs out.
	IDToken string `json:"id_token,omitzero"`
}

// Client is who signs in.
type Client struct {
	Address netip.Addr
	Browser string // User-Agent
}

// Credentials are what a member signs in with.
type Credentials struct {
	Email    string `json:"email"`
	Password string `json:"password"`
	Code     string `json:"code"` // of two-factor authentication
	// Passkey is what a browser returns that has used one, alone or as second factor. Page is the origin of its page.
	Passkey jsontext.Value `json:"passkey"`
	Page    string         `json:"-"`
}

// SignIn checks credentials and returns the token of a new session.
func (s *Members) SignIn(ctx context.Context, with Credentials, from Client) (token string, m *Member, err error) {
	if with.Email == "" && len(with.Passkey) > 0 {
		m, err = s.signInWithPasskey(ctx, with, "")
	} else {
		m, err = s.checkPassword(ctx, with, from, func(m *Member) error {
			switch {
			case !m.TwoFactor.isOn():
				return nil
			case len(with.Passkey) > 0:
				_, err := s.signInWithPasskey(ctx, with, m.ID)
				return err
			}
			return s.takeCode(ctx, m.ID, with.Code, s.opts.Now())
		})
	}
	if err != nil {
		return "", nil, err
	}
	token, err = s.Open(ctx, m, from, "")
	return token, m, err
}

// checkPassword returns the member with an email address and password. then, if not nil, checks more; its errors count as wrong attempts,
// too.
func (s *Members) checkPassword(ctx context.Context, with Credentials, from Client, then func(*Member) error) (m *Member, err error) {
	email := strings.ToLower(strings.TrimSpace(with.Email))
	if len(email) > MaxEmailBytes {
		email = ""
	}
	return m, s.attempts.try(email, from.Address, s.opts.Now(), func() error {
		m = s.byEmail(email)
		isRight, err := s.isPassword(ctx, m, with.Password)
		if err != nil {
			return err
		}
		if !isRight || m.Disabled {
			return api.Fail(http.StatusUnauthorized, "wrong_password", "wrong email address or password")
		}
		if then == nil {
			return nil
		}
		return then(m)
	})
}

// takeCode checks the second factor of a member.
func (s *Members) takeCode(ctx context.Context, id, code string, now time.Time) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	m := s.ByID(id) // again, since another request may have used the code
	if m == nil {
		return errWrongCode()
	}
	if err := m.TwoFactor.check(code, now); err != nil {
		return err
	}
	return s.put(ctx, m)
}

// Open creates a session for a member who has proved who they are. idToken is from the identity provider, or "".
func (s *Members) Open(ctx context.Context, m *Member, from Client, idToken string) (token string, err error) {
	token = auth.NewToken(s.opts.Random)
	now := s.opts.Now()
	s.writing.Lock()
	defer s.writing.Unlock()
	all := s.sessions.All()
	var old []*Session
	for _, session := range all {
		if !session.Ends.After(now) && len(old) < maxCleared {
			old = append(old, session)
		}
	}
	if len(all) >= maxAllSessions {
		old = append(old, slices.MinFunc(all, func(a, b *Session) int { return a.Created.Compare(b.Created) }))
	}
	if own := ofMember(all, m.ID); len(own) >= MaxSessions {
		old = append(old, own[MaxSessions-1:]...)
	}
	for _, session := range old {
		if err := s.sessions.Delete(ctx, session.ID); err != nil {
			return "", err
		}
	}
	_, err = s.sessions.Put(ctx, auth.Hash(token), &Session{
		Member: m.ID, Created: now.UTC().Truncate(time.Second), Ends: now.Add(auth.SessionLife).UTC().Truncate(time.Second),
		Browser: strings.ToValidUTF8(from.Browser[:min(len(from.Browser), maxBrowserBytes)], ""), Address: from.Address.String(), IDToken: idToken,
	})
	return token, err
}

// Find returns the member and session that a token stands for, or nil.
func (s *Members) Find(token []byte) (*Member, *Session) {
	if len(token) == 0 || len(token) > maxTokenBytes {
		return nil, nil
	}
	return s.FindByID(auth.Hash(string(token)))
}

// FindByID is Find for the ID of a session.
func (s *Members) FindByID(id string) (*Member, *Session) {
	session := s.sessions.Find(id)
	if session == nil || !session.Ends.After(s.opts.Now()) {
		return nil, nil
	}
	m := s.ByID(session.Member)
	if m == nil || m.Disabled {
		return nil, nil
	}
	return m, session
}

// Close ends a session.
func (s *Members) Close(ctx context.Context, session *Session) error {
	return s.sessions.Delete(ctx, session.ID)
}

// sessionsOf returns the sessions of a member, newest first.
func (s *Members) sessionsOf(id string) []*Session { return ofMember(s.sessions.All(), id) }

// ofMember leaves only the sessions of a member, newest first.
func ofMember(all []*Session, id string) []*Session {
	own := slices.DeleteFunc(all, func(session *Session) bool { return session.Member != id })
	slices.SortFunc(own, func(a, b *Session) int { return cmp.Or(b.Created.Compare(a.Created), cmp.Compare(a.ID, b.ID)) })
	return own
}

// endSessions ends all sessions of a member except one.
func (s *Members) endSessions(ctx context.Context, member, except string) error {
	for _, session := range s.sessionsOf(member) {
		if session.ID == except {
			continue
		}
		if err := s.sessions.Delete(ctx, session.ID); err != nil {
			return err
		}
	}
	return nil
}
