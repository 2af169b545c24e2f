package members

import (
	"net/http"
	"strings"
	"time"

	"spoor/server/core/api"
)

// caller returns the member who sent the request.
func (s *Members) caller(c *api.Request) (*Member, error) {
	if m := s.ByID(c.Member); c.Member != "" && m != nil {
		return m, nil
	}
	return nil, api.Fail(http.StatusForbidden, "no_account", "only members with an account can do this; an API key has none")
}

// accountHandler handles a request of a member about their own account.
type accountHandler func(c *api.Request, m *Member) (any, error)

// withAccount returns a handler that finds the account first.
func (s *Members) withAccount(handle accountHandler) func(*api.Request) (any, error) {
	return func(c *api.Request) (any, error) {
		m, err := s.caller(c)
		if err != nil {
			return nil, err
		}
		return handle(c, m)
	}
}

// changingAccount is withAccount for a handler that changes the account. It stores the change.
func (s *Members) changingAccount(change accountHandler) func(*api.Request) (any, error) {
	store := s.withAccount(func(c *api.Request, m *Member) (any, error) {
		response, err := change(c, m)
		if err != nil {
			return nil, err
		}
		return response, s.put(c.Context, m)
	})
	return func(c *api.Request) (any, error) {
		s.writing.Lock()
		defer s.writing.Unlock()
		return store(c)
	}
}

// read decodes the body of a request.
func read(c *api.Request, into any, example string) error {
	return api.Decode(c.Body, into, "bad_member", "the body must be like "+example)
}

// sessionView is a session as its member sees it.
type sessionView struct {
	ID      string    `json:"id"`
	Created time.Time `json:"created"`
	Browser string    `json:"browser"`
	Address string    `json:"address"`
	Current bool      `json:"current"` // the one that asks
}

// Account returns the caller's own account and sessions.
func (s *Members) Account(c *api.Request, m *Member) (any, error) {
	sessions := []sessionView{}
	for _, session := range s.sessionsOf(m.ID) {
		if session.Ends.After(c.Now) {
			sessions = append(sessions, sessionView{shortID(session.ID), session.Created, session.Browser, session.Address, session.ID == c.Session})
		}
	}
	return struct {
		view
		HasPassword bool          `json:"has_password"`
		Passkeys    []passkeyView `json:"passkeys"`
		Sessions    []sessionView `json:"sessions"`
	}{s.view(m, nil), m.Password != "", passkeyViews(m), sessions}, nil
}

// PutAccount changes the caller's name or password. A new password needs the old one, and ends all other sessions.
func (s *Members) PutAccount(c *api.Request) (any, error) {
	var change struct {
		Name        *string `json:"name"`
		Password    string  `json:"password"` // the present one
		NewPassword string  `json:"new_password"`
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	m, err := s.caller(c)
	if err != nil {
		return nil, err
	}
	if err := read(c, &change, `{"name":"..."} or {"password":"...","new_password":"..."}`); err != nil {
		return nil, err
	}
	if change.Name != nil {
		m.Name = strings.TrimSpace(*change.Name)
		if err := s.check(m); err != nil {
			return nil, err
		}
	}
	if change.NewPassword != "" {
		if err := s.confirm(c, m, change.Password); err != nil {
			return nil, err
		}
		if err := checkPassword(change.NewPassword, m.Email); err != nil {
			return nil, err
		}
		if m.Password, err = s.hash(c.Context, change.NewPassword); err != nil {
			return nil, err
		}
	}
	if err := s.put(c.Context, m); err != nil {
		return nil, err
	}
	if change.NewPassword != "" {
		if err := s.endSessions(c.Context, m.ID, c.Session); err != nil {
			return nil, err
		}
	}
	return s.view(m, nil), nil
}

// confirm checks the password of a member who is signed in, since somebody else may sit at their computer. Members
// without a password have signed in at an identity provider.
func (s *Members) confirm(c *api.Request, m *Member, password string) error {
	if m.Password == "" {
		return nil
	}
	return s.attempts.try(m.Email, c.Address, c.Now, func() error {
		isRight, err := s.isPassword(c.Context, m, password)
		if err == nil && !isRight {
			return api.Fail(http.StatusForbidden, "wrong_password", "this is not your present password")
		}
		return err
	})
}

// EndSession ends one of the caller's sessions.
func (s *Members) EndSession(c *api.Request, m *Member) (any, error) {
	for _, session := range s.sessionsOf(m.ID) {
		if shortID(session.ID) == c.Name {
			c.Name = session.ID
			_, err := s.sessions.Remove(c)
			return map[string]bool{"closed": true}, err
		}
	}
	return nil, api.Fail(http.StatusNotFound, "not_found", "you have no session %.40q", c.Name)
}

// shortID identifies a document that is named by a hash.
func shortID(hash string) string { return hash[:min(len(hash), 16)] }
