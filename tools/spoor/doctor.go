package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"spoor/internal/sockets"
	"spoor/server/core/health"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

type doctorCmd struct {
	Data string `help:"Data directory to check if no server is running." default:"./data" type:"path" placeholder:"DIR"`
	JSON bool   `help:"Print the findings as JSON." name:"json"`
}

// Help implements kong.HelpProvider.
func (doctorCmd) Help() string {
	return examples("Checks disk space, clock, permissions, the limit of open files, the port, proxies, access and the version. A running server checks itself; otherwise the data directory is checked. The exit code is 1 if there is a problem, and 0 if there are only warnings.",
		"spoor doctor",
		"spoor doctor --server https://events.example.com --key ADMIN_KEY     # also checks the proxy",
		"spoor doctor --data /var/lib/spoor                                  # while the server is stopped")
}

const (
	doctorTimeout = 10 * time.Second
	maxClockSkew  = 5 * time.Second
)

// Run implements the command.
func (x *doctorCmd) Run(ctx context.Context, env *environment) error {
	address, err := url.Parse(env.Server)
	if err != nil {
		return usageError{fmt.Errorf("--server: %w", err)}
	}
	ctx, cancel := context.WithTimeout(ctx, doctorTimeout)
	defer cancel()
	authorities, err := env.authorities()
	if err != nil {
		return err
	}
	checks, isRunning := probeServer(ctx, address, authorities)
	if isRunning {
		checks = append(checks, askServer(ctx, env)...)
	} else {
		checks = append(checks, checkStopped(x.Data)...)
	}
	if x.JSON {
		err = json.NewEncoder(env.Stdout).Encode(map[string]any{"checks": checks})
	} else {
		err = printChecks(env, checks)
	}
	if err != nil {
		return err
	}
	for _, check := range checks {
		if check.Status == health.Problem {
			return errReported
		}
	}
	return nil
}

// probeServer reports whether Spoor answers at an address, and who does otherwise.
func probeServer(ctx context.Context, address *url.URL, authorities *x509.CertPool) (checks []health.Check, isRunning bool) {
	c := health.Check{Name: "server", Status: health.OK}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.JoinPath("/healthz").String(), nil)
	if err != nil {
		return []health.Check{{Name: "server", Status: health.Problem, Message: err.Error(), Fix: "Check --server."}}, false
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: authorities},
	}
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Transport: transport}).Do(request)
	if err != nil {
		c.Message = fmt.Sprintf("no server is running at %s", address)
		c.Status = health.Warning
		c.Fix = "Start it with spoor serve, or name another address with --server."
		if !errors.Is(err, sockets.ErrConnectionRefused) {
			c.Status = health.Problem
			c.Message = fmt.Sprintf("%s does not respond: %v", address, err)
			c.Fix = "Check the address, the firewall and DNS."
			var untrusted *tls.CertificateVerificationError
			if errors.As(err, &untrusted) {
				c.Message = fmt.Sprintf("the certificate of %s is not valid: %v", address, untrusted.Err)
				c.Fix = "Use a name that is in the certificate, and --ca FILE if it is signed by your own authority."
			}
		}
		return []health.Check{c}, false
	}
	defer response.Body.Close()
	var answer struct{ Status string }
	if json.NewDecoder(response.Body).Decode(&answer) != nil || answer.Status != "ok" {
		owner := ownerOf(address.Host)
		if owner == "" {
			owner = "another program"
		}
		c.Status = health.Problem
		c.Message = fmt.Sprintf("%s answers at %s, not Spoor", owner, address)
		c.Fix = "Stop it, or start Spoor on another port with --listen."
		return []health.Check{c}, false
	}
	c.Message = "Spoor is running at " + address.String()
	checks = append(checks, c)
	if at, err := http.ParseTime(response.Header.Get("Date")); err == nil {
		if skew := time.Since(at).Round(time.Second); skew.Abs() > maxClockSkew {
			checks = append(checks, health.Check{
				Name: "clock", Status: health.Warning,
				Message: fmt.Sprintf("the server's clock differs from that of this machine by %s", skew.Abs()),
				Fix:     "Switch on NTP on both: timedatectl set-ntp true",
			})
		}
	}
	return checks, true
}

// ownerOf returns the process that listens on a local address, or "".
func ownerOf(hostPort string) string {
	_, port, err := net.SplitHostPort(hostPort)
	if err != nil {
		return ""
	}
	number, err := strconv.Atoi(port)
	if err != nil {
		return ""
	}
	return sockets.Owner(number)
}

// askServer returns what a running server finds.
func askServer(ctx context.Context, env *environment) []health.Check {
	var answer struct{ Checks []health.Check }
	if err := env.call(ctx, client.Request{Path: "/api/admin/doctor"}, &answer); err != nil {
		return []health.Check{{
			Name: "details", Status: health.Problem, Message: fmt.Sprintf("cannot read what the server found: %v", err),
			Fix: "Pass an admin key with --key or SPOOR_KEY.",
		}}
	}
	for i := range answer.Checks {
		own := build().Version
		if check := &answer.Checks[i]; check.Name == "version" && check.Message != own {
			check.Status = health.Warning
			check.Message = fmt.Sprintf("the server is %s, this command %s", check.Message, own)
			check.Fix = "Install the same version on both."
		}
	}
	return answer.Checks
}

// checkStopped checks a data directory that no server uses.
func checkStopped(dir string) []health.Check {
	checks := []health.Check{{Name: "version", Status: health.OK, Message: build().Version}}
	if _, err := os.Stat(dir); os.IsNotExist(err) {
		return append(checks, health.Check{
			Name: "data", Status: health.Warning, Message: dir + " does not exist yet",
			Fix: "Name your data directory with --data, or create it with spoor serve --data DIR.",
		})
	}
	return append(checks, health.Machine(dir)...)
}

func printChecks(env *environment, checks []health.Check) error {
	marks := map[health.Status]string{health.OK: "ok      ", health.Warning: "warning ", health.Problem: "PROBLEM "}
	for _, check := range checks {
		text := fmt.Sprintf("%s %-12s %s\n", marks[check.Status], check.Name, render.Printable(check.Message))
		if check.Fix != "" {
			text += fmt.Sprintf("%22s→ %s\n", "", render.Printable(check.Fix))
		}
		if _, err := env.Stdout.Write([]byte(text)); err != nil {
			return err
		}
	}
	return nil
}
