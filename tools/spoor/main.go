// Command spoor is the Spoor server and its command-line client in one binary.
//
// Each command parses its flags and calls the package that does the work. A setting comes from, in
// this order: flags, environment variables (SPOOR_*), the configuration file (--config), the
// default.
//
// Exit codes: 0 success, 1 failure, 2 invalid command line, environment or configuration file, 3 an import
// stored some events and rejected others.
package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/alecthomas/kong"
	"golang.org/x/term"

	"spoor/tools/internal/client"
)

// Exit codes.
const (
	exitDone     = 0
	exitFailed   = 1
	exitUsage    = 2
	exitRejected = 3
)

// environment is what a command reads from and writes to: the terminal, and the server that the global flags name.
type environment struct {
	globals

	Stdin   io.Reader
	Stdout  io.Writer
	Stderr  io.Writer
	Getenv  func(string) string
	Environ []string // NAME=value

	StdinTerminal  bool // a person can answer questions
	StdoutTerminal bool
	StderrTerminal bool
	Width          int // columns of the terminal; 0 if there is none

	read     client.Versions // so that a command never overwrites a change that it has not seen
	writeErr error           // the first one of printf
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	env := &environment{
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Getenv: os.Getenv, Environ: os.Environ(),
		StdinTerminal:  term.IsTerminal(int(os.Stdin.Fd())),
		StdoutTerminal: term.IsTerminal(int(os.Stdout.Fd())),
		StderrTerminal: term.IsTerminal(int(os.Stderr.Fd())),
	}
	if env.StdoutTerminal {
		if width, _, err := term.GetSize(int(os.Stdout.Fd())); err == nil {
			env.Width = width
		}
	}
	code := run(ctx, env, os.Args[1:])
	stop()
	os.Exit(code)
}

// usageError is an error in how the command was called. The exit code is exitUsage.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// earlyExit unwinds the parser after it has printed help.
type earlyExit int

// run executes one command line and returns the exit code.
func run(ctx context.Context, env *environment, args []string) (code int) {
	defer func() {
		switch exit := recover().(type) {
		case nil:
		case earlyExit:
			code = int(exit)
		default:
			panic(exit) // a bug; exit with a stack trace
		}
	}()
	var c commands
	parser, err := newParser(&c, env)
	if err != nil {
		env.notef("spoor: %v\n", err)
		return exitFailed
	}
	if len(args) > 0 && args[0] == completeCommand {
		return answerCompletion(env, parser, args[1:])
	}
	if len(args) == 0 {
		args = []string{"--help"}
	}
	parsed, err := parser.Parse(args)
	if err != nil {
		var parse *kong.ParseError
		if errors.As(err, &parse) {
			parsed = parse.Context
		}
		return report(env, parsed, usageError{explainUsage(parsed, err)})
	}
	warnOfUnknownVariables(env, parsed)
	parsed.BindTo(ctx, (*context.Context)(nil))
	command := *env
	command.globals = c.Global
	command.read = client.Versions{}
	parsed.Bind(&command)
	err = parsed.Run()
	if err := cmp.Or(err, command.writeErr); err != nil {
		return report(env, parsed, err)
	}
	return exitDone
}

// errReported is returned when the command has already printed the reason.
var errReported = errors.New("failed")

// errRejected is returned by an import that stored some events and rejected others.
var errRejected = errors.New("some events were rejected")

// report prints an error and returns its exit code.
func report(env *environment, parsed *kong.Context, err error) int {
	if errors.Is(err, errRejected) {
		return exitRejected
	}
	if !errors.Is(err, errReported) {
		env.notef("spoor: %v\n", err)
	}
	var usage usageError
	if !errors.As(err, &usage) {
		return exitFailed
	}
	command := "spoor"
	if parsed != nil && parsed.Selected() != nil {
		command += " " + parsed.Selected().Path()
	}
	env.notef("Try: %s --help\n", command)
	return exitUsage
}
