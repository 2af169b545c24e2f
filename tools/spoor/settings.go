package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
	"go.yaml.in/yaml/v3"
)

// envPrefix is the prefix of all environment variables that Spoor reads.
const envPrefix = "SPOOR"

// settings resolves flags from the environment and the configuration file. The command line wins
// over the environment, and the environment over the file.
type settings struct {
	getenv func(string) string
	keys   map[*kong.Flag]string // a flag's key in the file, such as serve.data
	config *kong.Flag
	file   map[string]any // values by key; nil until it is read
}

// nameFlags derives the environment variable and the configuration key of each flag from its
// command: --server is SPOOR_SERVER, and --data of serve is SPOOR_SERVE_DATA and serve.data. Names
// in an env tag are kept.
func (s *settings) nameFlags(k *kong.Kong) error {
	s.nameFlagsOf(k.Model.Node, nil)
	return nil
}

func (s *settings) nameFlagsOf(node *kong.Node, commands []string) {
	for _, flag := range node.Flags {
		if flag.Name == "help" {
			continue
		}
		path := append(slices.Clone(commands), flag.Name)
		if flag.Name == "config" && len(commands) == 0 {
			s.config = flag
		} else {
			s.keys[flag] = strings.Join(path, ".")
		}
		flag.Help = strings.ReplaceAll(flag.Help, "${enum}", strings.ReplaceAll(flag.Enum, ",", ", "))
		env := envName(path)
		if !slices.Contains(flag.Envs, env) {
			flag.Envs = append(flag.Envs, env)
			flag.Tag.Envs = flag.Envs
		}
	}
	for _, child := range node.Children {
		if child.Type == kong.CommandNode {
			s.nameFlagsOf(child, append(slices.Clone(commands), child.Name))
		}
	}
}

// envName returns the environment variable of a flag: SPOOR_SERVE_DATA for serve and data.
func envName(path []string) string {
	return strings.ToUpper(strings.ReplaceAll(envPrefix+"_"+strings.Join(path, "_"), "-", "_"))
}

// warnOfUnknownVariables names the variables that look like settings of spoor serve, and are none. A server would otherwise run
// without an archive because of a typo. It is no error, because Kubernetes sets such variables for a service named spoor-serve.
func warnOfUnknownVariables(env *environment, parsed *kong.Context) {
	for _, variable := range env.Environ {
		name, _, _ := strings.Cut(variable, "=")
		isKnown := func(flag *kong.Flag) bool { return slices.Contains(flag.Envs, name) }
		if parsed.Command() == "serve" && strings.HasPrefix(name, envName([]string{"serve_"})) && !slices.ContainsFunc(parsed.Flags(), isKnown) {
			_, _ = fmt.Fprintf(env.Stderr, "spoor: %s is not a setting, so it has no effect; see spoor serve --help\n", name)
		}
	}
}

// Validate implements kong.Resolver.
func (s *settings) Validate(*kong.Application) error { return nil }

// Resolve implements kong.Resolver. It returns the value of a flag that is not on the command line.
func (s *settings) Resolve(parse *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	key, ok := s.keys[flag]
	if !ok {
		return nil, nil
	}
	for _, env := range flag.Tag.Envs {
		if s.getenv(env) != "" {
			return nil, nil // kong reads it
		}
	}
	if s.file == nil {
		if err := s.read(parse); err != nil {
			return nil, err
		}
	}
	switch v := s.file[key].(type) {
	case nil:
		return nil, nil
	case []any:
		parts := make([]string, len(v))
		for i := range v {
			parts[i] = fmt.Sprint(v[i])
		}
		return strings.Join(parts, string(flag.Tag.Sep)), nil
	default:
		return fmt.Sprint(v), nil
	}
}

// read loads the configuration file, if there is one.
func (s *settings) read(parse *kong.Context) error {
	s.file = map[string]any{}
	path, _ := parse.FlagValue(s.config).(string)
	if path == "" {
		return nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("--config: %w", err)
	}
	var sections map[string]any
	if err := yaml.Unmarshal(data, &sections); err != nil { // JSON is YAML, too
		return fmt.Errorf("--config: read %s: %w", path, err)
	}
	s.flatten("", sections)
	return s.checkKeys(path)
}

// flatten adds the values of a section and its subsections to s.file, under keys such as serve.data.
func (s *settings) flatten(prefix string, section map[string]any) {
	for name, value := range section {
		if subsection, ok := value.(map[string]any); ok {
			s.flatten(prefix+name+".", subsection)
		} else {
			s.file[prefix+name] = value
		}
	}
}

// checkKeys rejects unknown settings, which are usually typos.
func (s *settings) checkKeys(path string) error {
	known := slices.Sorted(maps.Values(s.keys))
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(s.file)) {
		if slices.Contains(known, key) {
			continue
		}
		section := key[:strings.LastIndex(key, ".")+1]
		var near []string
		for _, k := range known {
			if rest, ok := strings.CutPrefix(k, section); ok && !strings.Contains(rest, ".") {
				near = append(near, rest)
			}
		}
		if len(near) == 0 {
			errs = append(errs, fmt.Errorf("--config: %s: unknown setting %q", path, key))
			continue
		}
		errs = append(errs, fmt.Errorf("--config: %s: unknown setting %q; known settings here: %s", path, key, section+
			strings.Join(near, ", "+section)))
	}
	return errors.Join(errs...)
}
