package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"text/tabwriter"
	"time"

	"spoor/server/core/auth"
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
}

type memberList struct {
	Members     []member `json:"members"`
	Invitations []struct {
		Email string    `json:"email"`
		Role  string    `json:"role"`
		Ends  time.Time `json:"ends"`
	} `json:"invitations"`
}

type memberListCmd struct {
	JSON bool `help:"Print the response as JSON." name:"json"`
}

// Run implements the command.
func (x *memberListCmd) Run(ctx context.Context, c *adminConsole) error {
	var list memberList
	if _, err := c.call(ctx, http.MethodGet, "/api/members", nil, nil, &list); err != nil {
		return err
	}
	if x.JSON {
		return json.NewEncoder(c.Stdout).Encode(list)
	}
	if len(list.Members)+len(list.Invitations) == 0 {
		_, err := fmt.Fprintln(c.Stdout, "No members. Invite one: spoor member invite anna@shop.example --role owner")
		return err
	}
	out := tabwriter.NewWriter(c.Stdout, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(out, "EMAIL\tNAME\tROLE\tTWO-FACTOR\tLAST SIGN-IN")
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
		_, _ = fmt.Fprintf(out, "%s\t%s\t%s\t%s\t%s\n", m.Email, cmp.Or(printable(m.Name), "-"), role, twoFactor, last)
	}
	for _, i := range list.Invitations {
		_, _ = fmt.Fprintf(out, "%s\t-\t%s (invited)\t-\t-\n", cmp.Or(i.Email, "-"), i.Role)
	}
	return out.Flush()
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
func (x *memberInviteCmd) Run(ctx context.Context, c *adminConsole) error {
	return c.printLink(ctx, "/api/invitations", map[string]any{"email": x.Email, "role": x.Role})
}

// printLink creates an invitation and prints its link.
func (c *adminConsole) printLink(ctx context.Context, path string, request map[string]any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	var made struct {
		Token string    `json:"token"`
		Ends  time.Time `json:"ends"`
	}
	if _, err := c.call(ctx, http.MethodPost, path, nil, body, &made); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(c.Stderr, "Send this link to the member. It works once, until %s:\n", made.Ends.Local().Format(time.DateTime)); err != nil {
		return err
	}
	if _, err := fmt.Fprintln(c.Stdout, invitationLink(c.Server, made.Token)); err != nil {
		return err
	}
	if server, err := url.Parse(c.Server); err == nil && auth.IsLoopback(server.Host) {
		_, err = fmt.Fprintf(c.Stderr, "For another machine, replace %s by the address at which it reaches the server.\n", server.Host)
		return err
	}
	return nil
}

// invitationLink returns the page of the dashboard on which somebody creates an account.
func invitationLink(server, token string) string {
	return strings.TrimRight(server, "/") + "/#/join?token=" + url.QueryEscape(token)
}

// findMember returns the member with an email address.
func (c *adminConsole) findMember(ctx context.Context, email string) (*member, error) {
	var list memberList
	if _, err := c.call(ctx, http.MethodGet, "/api/members", nil, nil, &list); err != nil {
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
}

// Run implements the command.
func (x *memberRoleCmd) Run(ctx context.Context, c *adminConsole) error {
	m, err := c.findMember(ctx, x.Email)
	if err != nil {
		return err
	}
	body, err := json.Marshal(map[string]string{"role": x.Role})
	if err != nil {
		return err
	}
	if _, err := c.call(ctx, http.MethodPut, "/api/members/"+url.PathEscape(m.ID), nil, body, &struct{}{}); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.Stdout, "%s is now %s.\n", m.Email, x.Role)
	return err
}

type memberResetCmd struct {
	Email        string `arg:"" help:"Email address of the member."`
	TwoFactorOff bool   `help:"Also turn off two-factor authentication, for a member who has lost the device."`
}

// Run implements the command.
func (x *memberResetCmd) Run(ctx context.Context, c *adminConsole) error {
	m, err := c.findMember(ctx, x.Email)
	if err != nil {
		return err
	}
	return c.printLink(ctx, "/api/members/"+url.PathEscape(m.ID)+"/reset", map[string]any{"two_factor_off": x.TwoFactorOff})
}

type memberRemoveCmd struct {
	Email string `arg:"" help:"Email address of the member."`
	Yes   bool   `help:"Do not ask."`
}

// Run implements the command.
func (x *memberRemoveCmd) Run(ctx context.Context, c *adminConsole) error {
	m, err := c.findMember(ctx, x.Email)
	if err != nil {
		return err
	}
	if !x.Yes {
		if err := c.confirm(fmt.Sprintf("%s can no longer sign in. Dashboards and saved queries stay.", m.Email)); err != nil {
			return err
		}
	}
	if _, err := c.call(ctx, http.MethodDelete, "/api/members/"+url.PathEscape(m.ID), nil, nil, &struct{}{}); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.Stdout, "%s has no account any more.\n", m.Email)
	return err
}
