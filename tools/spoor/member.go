package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/tools/internal/client"
)

// memberCmd groups the commands for people with an account.
type memberCmd struct {
	List   memberListCmd   `cmd:"" help:"List members and open invitations."`
	Invite memberInviteCmd `cmd:"" help:"Create a link with which somebody creates an account."`
	Role   memberRoleCmd   `cmd:"" help:"Change the role of a member."`
	Reset  memberResetCmd  `cmd:"" help:"Create a link with which a member chooses a new password."`
	Remove memberRemoveCmd `cmd:"" help:"Delete the account of a member, and sign them out."`
}

// member is a person with an account, as the API shows it.
type member struct {
	ID         string    `json:"id"`
	Email      string    `json:"email"`
	Name       string    `json:"name"`
	Role       string    `json:"role"`
	Disabled   bool      `json:"disabled,omitempty"`
	TwoFactor  bool      `json:"two_factor"`
	LastSignIn time.Time `json:"last_sign_in,omitzero"`
	Sponsors   []string  `json:"sponsors,omitempty"` // IDs of members who may control the account
}

type memberList struct {
	Members     []member `json:"members"`
	Invitations []struct {
		Email string    `json:"email"`
		Role  string    `json:"role"`
		Ends  time.Time `json:"ends"`
	} `json:"invitations"`
	LeftBehind []api.Grant `json:"left_behind"`
}

type memberListCmd struct {
	jsonFlag
}

// Run implements the command.
func (x *memberListCmd) Run(ctx context.Context, env *environment) error {
	var list memberList
	if done, err := x.ask(ctx, env, client.Request{Path: "/api/members"}, &list); done {
		return err
	}
	rows := [][]string{{"EMAIL", "NAME", "ROLE", "TWO-FACTOR", "LAST SIGN-IN"}}
	for _, m := range list.Members {
		role := m.Role
		if m.Disabled {
			role += " (disabled)"
		}
		twoFactor := "off"
		if m.TwoFactor {
			twoFactor = "on"
		}
		last := "-"
		if !m.LastSignIn.IsZero() {
			last = m.LastSignIn.Local().Format(time.DateTime)
		}
		rows = append(rows, []string{m.Email, cmp.Or(printable(m.Name), "-"), role, twoFactor, last})
	}
	for _, i := range list.Invitations {
		rows = append(rows, []string{cmp.Or(i.Email, "-"), "-", i.Role + " (invited)", "-", "-"})
	}
	for _, g := range list.LeftBehind {
		env.notef("A former admin created the %s.\n", describeGrant(g))
	}
	return env.list(rows, "No members. Invite one: spoor member invite anna@shop.example --role owner")
}

type memberInviteCmd struct {
	Email string `arg:"" help:"Email address of the new member."`
	Role  string `help:"What the member can do: ${enum}." enum:"owner,admin,analyst,viewer" default:"analyst" placeholder:"ROLE"`
}

// Help implements kong.HelpProvider.
func (memberInviteCmd) Help() string {
	return examples("Prints a link that works once, for 7 days. Send it to the new member yourself. Viewers see everything, analysts also change dashboards, saved queries, alerts and reports, admins do everything else, and owners manage other owners.",
		"spoor member invite anna@shop.example --role admin")
}

// Run implements the command.
func (x *memberInviteCmd) Run(ctx context.Context, env *environment) error {
	return env.printLink(ctx, "/api/invitations", map[string]any{"email": x.Email, "role": x.Role})
}

// printLink creates an invitation and prints its link.
func (env *environment) printLink(ctx context.Context, path string, request map[string]any) error {
	var made struct {
		Token string    `json:"token"`
		Ends  time.Time `json:"ends"`
	}
	if err := env.call(ctx, client.Request{Method: http.MethodPost, Path: path, Body: request}, &made); err != nil {
		return err
	}
	env.notef("Send this link to the member. It works once, until %s:\n", made.Ends.Local().Format(time.DateTime))
	env.printf("%s\n", invitationLink(env.Server, made.Token))
	if server, err := url.Parse(env.Server); err == nil && auth.IsLoopback(server.Host) {
		env.notef("For another machine, replace %s by the address at which it reaches the server.\n", server.Host)
	}
	return nil
}

// invitationLink returns the page of the dashboard on which somebody creates an account.
func invitationLink(server, token string) string {
	return strings.TrimRight(server, "/") + "/#/join?token=" + url.QueryEscape(token)
}

// findMember returns the member with an email address.
func (env *environment) findMember(ctx context.Context, email string) (*member, error) {
	var list memberList
	if err := env.call(ctx, client.Request{Path: "/api/members"}, &list); err != nil {
		return nil, err
	}
	for _, m := range list.Members {
		if strings.EqualFold(m.Email, email) {
			return &m, nil
		}
	}
	return nil, fmt.Errorf("no member has the address %s; spoor member list shows all", email)
}

type memberRoleCmd struct {
	Email string `arg:"" help:"Email address of the member."`
	Role  string `arg:"" help:"New role: ${enum}." enum:"owner,admin,analyst,viewer"`
	revokeFlag
}

// Run implements the command.
func (x *memberRoleCmd) Run(ctx context.Context, env *environment) error {
	m, err := env.findMember(ctx, x.Email)
	if err != nil {
		return err
	}
	err = env.do(ctx, client.Request{Method: http.MethodPut, Path: "/api/members/" + url.PathEscape(m.ID), Body: map[string]string{"role": x.Role}},
		"%s is now %s.\n", m.Email, x.Role)
	if err != nil || x.Role == "owner" {
		return err
	}
	return x.offer(ctx, env, m, true)
}

type memberResetCmd struct {
	Email        string `arg:"" help:"Email address of the member."`
	TwoFactorOff bool   `help:"Also turn off two-factor authentication, for a member who has lost the device."`
}

// Run implements the command.
func (x *memberResetCmd) Run(ctx context.Context, env *environment) error {
	m, err := env.findMember(ctx, x.Email)
	if err != nil {
		return err
	}
	return env.printLink(ctx, "/api/members/"+url.PathEscape(m.ID)+"/reset", map[string]any{"two_factor_off": x.TwoFactorOff})
}

type memberRemoveCmd struct {
	Email string `arg:"" help:"Email address of the member."`
	Yes   bool   `help:"Do not ask."`
	revokeFlag
}

// Run implements the command.
func (x *memberRemoveCmd) Run(ctx context.Context, env *environment) error {
	m, err := env.findMember(ctx, x.Email)
	if err != nil {
		return err
	}
	if !x.Yes {
		if err := env.confirm(fmt.Sprintf("%s can no longer sign in. Dashboards and saved queries stay.", m.Email)); err != nil {
			return err
		}
	}
	err = env.do(ctx, client.Request{Method: http.MethodDelete, Path: "/api/members/" + url.PathEscape(m.ID)},
		"%s has no account any more.\n", m.Email)
	if err != nil {
		return err
	}
	return x.offer(ctx, env, m, !x.Yes)
}

// revokeFlag is for commands after which a member may no longer be an admin.
type revokeFlag struct {
	Revoke bool `help:"Also revoke the keys and public links that the member created, without asking."`
}

// offer lists what a former admin has left behind, and revokes it if the user wants that.
func (f revokeFlag) offer(ctx context.Context, env *environment, m *member, mayAsk bool) error {
	var list memberList
	fresh := url.Values{"consistency": {"linearizable"}} // a follower may still take the member for an admin
	if err := env.call(ctx, client.Request{Path: "/api/members", Args: fresh}, &list); err != nil {
		return err
	}
	for _, other := range list.Members {
		if slices.Contains(other.Sponsors, m.ID) && !other.Disabled {
			env.notef("%s may control the account %s through an invitation or a password reset. Check who uses it.\n", m.Email, other.Email)
		}
	}
	left := slices.DeleteFunc(list.LeftBehind, func(g api.Grant) bool { return g.Creator != m.ID })
	for _, g := range left {
		env.notef("%s created the %s, which still works.\n", m.Email, describeGrant(g))
	}
	if len(left) == 0 {
		return nil
	}
	if !f.Revoke && (!mayAsk || env.confirm("Revoke all of them? Programs that use these keys stop working.") != nil) {
		env.notef("Nothing was revoked. Use spoor key revoke, or the Members page of the dashboard.\n")
		return nil
	}
	var errs []error
	for _, g := range left {
		if g.Project != "" {
			g.Path = "/p/" + g.Project + g.Path
		}
		errs = append(errs, env.do(ctx, client.Request{Method: http.MethodDelete, Path: g.Path}, "revoked the %s\n", describeGrant(g)))
	}
	return errors.Join(errs...)
}

func describeGrant(g api.Grant) string {
	text := g.Kind + " " + printable(g.Name)
	if id, isKey := strings.CutPrefix(g.Path, keysPath+"/"); isKey {
		text += " (" + id + ")"
	}
	if g.Project != "" {
		text += " in the project " + g.Project
	}
	return text
}
