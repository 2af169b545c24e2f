// Package process runs a server for a benchmark, sends it requests, and measures what a process uses.
package process

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Server is a server started for a benchmark. Whoever started it calls Stop or Kill once.
type Server struct {
	Address string // host:port of its API

	cmd    *exec.Cmd
	output bytes.Buffer // standard error
	ended  chan error
}

// Limits for the server.
const (
	startLimit = 2 * time.Minute
	stopLimit  = 30 * time.Second
)

// Start starts the executable binary as a server with a data directory, and returns it with the time until it was ready.
func Start(ctx context.Context, binary, data string, args []string) (*Server, time.Duration, error) {
	p := &Server{ended: make(chan error, 1)}
	p.cmd = exec.Command(binary, append([]string{"serve", "--data", data, "--listen", "127.0.0.1:0"}, args...)...)
	p.cmd.Stderr = &p.output
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, 0, err
	}
	begin := time.Now()
	if err := p.cmd.Start(); err != nil {
		return nil, 0, fmt.Errorf("start the server: %w", err)
	}
	ready := make(chan string, 1)
	go func() {
		lines := bufio.NewScanner(out)
		for lines.Scan() {
			if _, rest, ok := strings.Cut(lines.Text(), "http://"); ok && len(ready) == 0 {
				address, _, _ := strings.Cut(rest, " ")
				ready <- address
			}
		}
		p.ended <- p.cmd.Wait()
	}()
	select {
	case p.Address = <-ready:
	case err := <-p.ended:
		return nil, 0, fmt.Errorf("the server exited: %w: %s", err, p.output.String())
	case <-time.After(startLimit):
		err = fmt.Errorf("the server was not ready after %s", startLimit)
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err == nil {
		// The server has logged that it is ready; check that it responds too.
		err = p.Client().Send(ctx, http.MethodGet, "/readyz", nil)
	}
	took := time.Since(begin)
	if err != nil {
		return nil, 0, errors.Join(err, p.Kill())
	}
	return p, took, nil
}

// PID returns the number of the process, for UsageOf.
func (p *Server) PID() string { return strconv.Itoa(p.cmd.Process.Pid) }

// Client returns a client of the server.
func (p *Server) Client() Client { return Client{URL: "http://" + p.Address} }

// Stop stops the server with SIGTERM.
func (p *Server) Stop() error {
	connections.CloseIdleConnections()
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case err := <-p.ended:
		if err != nil {
			return fmt.Errorf("the server exited: %w: %s", err, p.output.String())
		}
		return nil
	case <-time.After(stopLimit):
		return errors.Join(fmt.Errorf("the server did not exit within %s", stopLimit), p.Kill())
	}
}

// Kill kills the server with SIGKILL.
func (p *Server) Kill() error {
	if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-p.ended // the error only says that it was killed
	return nil
}
