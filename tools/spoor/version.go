package main

import (
	"encoding/json"
	"runtime"
	"runtime/debug"
)

// Set by the linker: go build -ldflags "-X main.version=v1.2.3 -X main.commit=0123abc".
var (
	version string
	commit  string
)

type versionCmd struct {
	JSON bool `help:"Print JSON." name:"json"`
}

// Help implements kong.HelpProvider.
func (versionCmd) Help() string {
	return examples("Include this in bug reports.", "spoor version", "spoor version --json")
}

// buildInfo describes the binary.
type buildInfo struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// build returns the values set by the linker, or else those recorded by the Go toolchain.
func build() buildInfo {
	b := buildInfo{Version: version, Commit: commit, Go: runtime.Version(), Platform: runtime.GOOS + "/" +
		runtime.GOARCH}
	if info, ok := debug.ReadBuildInfo(); ok {
		if b.Version == "" {
			b.Version = info.Main.Version
		}
		for _, setting := range info.Settings {
			if setting.Key == "vcs.revision" && b.Commit == "" {
				b.Commit = setting.Value
			}
		}
	}
	if b.Version == "" || b.Version == "(devel)" {
		b.Version = "devel"
	}
	return b
}

// Run implements the command.
func (c *versionCmd) Run(env *environment) error {
	b := build()
	if c.JSON {
		return json.NewEncoder(env.Stdout).Encode(b)
	}
	text := "spoor " + b.Version
	if b.Commit != "" {
		text += " (commit " + b.Commit + ")"
	}
	return env.printf("%s, %s, %s\n", text, b.Go, b.Platform)
}
