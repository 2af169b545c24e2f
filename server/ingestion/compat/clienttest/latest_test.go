package clienttest

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// latestInstallTime limits the installation of all clients of one language.
const latestInstallTime = 3 * time.Minute

// A language installs published clients and runs one of them. Each has a script that sends events like an
// application.
type language struct {
	name    string
	clients []string
	// pinned tests the versions of a fixed list, too. Other tests do so for Node and Go.
	pinned  bool
	install func(ctx context.Context, dir string, latest bool) (versions string, err error)
	command func(dir, client string, args ...string) *exec.Cmd
}

var python = language{
	name: "python", install: installPython, pinned: true,
	clients: []string{"posthog", "segment", "rudder", "mixpanel", "amplitude", "snowplow"},
	command: func(dir, client string, args ...string) *exec.Cmd {
		return exec.Command(filepath.Join(dir, "bin", "python"), append([]string{filepath.Join(dir, "run.py"), client}, args...)...)
	},
}

var languages = []language{
	{
		name: "node", install: installNode,
		clients: []string{"analytics-node", "rudder-sdk-node", "posthog-node", "amplitude-node", "mixpanel-node", "snowplow-node", "analytics-next", "posthog-js", "snowplow-js"},
		command: func(dir, client string, args ...string) *exec.Cmd {
			return exec.Command("node", append([]string{filepath.Join(dir, "run.mjs"), client}, args...)...)
		},
	},
	python,
	{
		name: "go", install: installGo, clients: []string{"segment", "posthog"},
		command: func(dir, client string, args ...string) *exec.Cmd {
			return exec.Command(filepath.Join(dir, "run"), append([]string{client}, args...)...)
		},
	},
	{
		name: "java", install: installJava, pinned: true, clients: []string{"segment", "rudder", "posthog", "mixpanel"},
		command: func(dir, client string, args ...string) *exec.Cmd {
			classes := filepath.Join(dir, "classes") + ":" + filepath.Join(dir, "lib", "*")
			return exec.Command("java", append([]string{"-cp", classes, "Run", client}, args...)...)
		},
	},
}

// TestLatestClientsDeliverEveryEventOnce finds changes of clients on the day of their release. Where they
// can't be installed, only the pinned versions are tested.
func TestLatestClientsDeliverEveryEventOnce(t *testing.T) {
	for _, l := range languages {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			latest := l.test(t, "latest", "")
			if l.pinned {
				l.test(t, "pinned", latest)
			}
		})
	}
}

// test tests one version of the clients, unless it is the one that was tested already. It returns what is installed.
func (l *language) test(t *testing.T, version, tested string) (versions string) {
	t.Run(version, func(t *testing.T) {
		dir, err := filepath.Abs(filepath.Join(nodeDir(), l.name+"-"+version))
		require.NoError(t, err)
		require.NoError(t, os.MkdirAll(dir, 0o755))
		versions, err = l.installIn(t.Context(), dir, version == "latest")
		if err != nil {
			fmt.Printf("The %s clients for %s are not tested: %v\n", version, l.name, err)
			missing(t, err)
		}
		fmt.Printf("The %s clients for %s: %s\n", version, l.name, versions)
		if versions == tested {
			t.Skip("these are the latest")
		}
		spoor.start(t)
		for _, client := range l.clients {
			t.Run(client, func(t *testing.T) {
				t.Parallel()
				l.deliver(t, dir, client, eventName(l.name, version, client))
			})
		}
	})
	return versions
}

// installing is held by the one installation that runs, since each uses all CPUs.
var installing sync.Mutex

func (l *language) installIn(ctx context.Context, dir string, latest bool) (versions string, err error) {
	installing.Lock()
	defer installing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, latestInstallTime)
	defer cancel()
	return l.install(ctx, dir, latest)
}

// deliver sends events with a client, and checks what is stored.
func (l *language) deliver(t *testing.T, dir, client, event string) {
	p := newProxy(t, pass)
	cmd := l.command(dir, client, p.URL, event, "12")
	cmd.Dir = dir
	timeout := time.AfterFunc(clientTime, func() { _ = cmd.Process.Kill() })
	defer timeout.Stop()
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "done")
	for _, e := range spoor.requireOnce(t, event, 12) {
		require.Equal(t, "user-"+event, e.Person)
	}
	for _, status := range p.statuses() {
		require.Equal(t, 200, status)
	}
}

// run runs commands in a directory.
func run(ctx context.Context, dir string, commands ...[]string) error {
	for _, command := range commands {
		if _, err := exec.LookPath(command[0]); err != nil {
			return fmt.Errorf("%s is not installed", command[0])
		}
		cmd := exec.CommandContext(ctx, command[0], command[1:]...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %.500s", strings.Join(command[:2], " "), err, out)
		}
	}
	return nil
}

// script copies a script to the directory of its clients.
func script(dir, name string) error {
	text, err := os.ReadFile(filepath.Join("clients", name))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, name), text, 0o644)
}

// pinnedTools are Node packages that aren't clients.
var pinnedTools = map[string]bool{"jsdom": true, "playwright-core": true}

func installNode(ctx context.Context, dir string, _ bool) (versions string, err error) {
	text, err := os.ReadFile(filepath.Join("clients", "package.json"))
	if err != nil {
		return "", err
	}
	var p struct {
		Name         string            `json:"name"`
		Private      bool              `json:"private"`
		Type         string            `json:"type"`
		Dependencies map[string]string `json:"dependencies"`
	}
	if err := json.Unmarshal(text, &p); err != nil {
		return "", err
	}
	for name := range p.Dependencies {
		if !pinnedTools[name] {
			p.Dependencies[name] = "latest"
		}
	}
	if text, err = json.Marshal(p); err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(dir, "package.json"), text, 0o644); err != nil {
		return "", err
	}
	if err := script(dir, "run.mjs"); err != nil {
		return "", err
	}
	err = run(ctx, dir, []string{"npm", "install", "--no-audit", "--no-fund", "--no-package-lock", "--ignore-scripts", "--prefer-online", "--loglevel=error"})
	if err != nil {
		return "", err
	}
	for name := range p.Dependencies {
		var installed struct{ Version string }
		text, err := os.ReadFile(filepath.Join(dir, "node_modules", filepath.FromSlash(name), "package.json"))
		if err == nil && json.Unmarshal(text, &installed) == nil && !pinnedTools[name] {
			versions += name + " " + installed.Version + " "
		}
	}
	return versions, nil
}

// pythonClients are the tested versions. posthog has its own endpoint since version 8.
var pythonClients = []string{
	"posthog==8.19.1", "segment-analytics-python==2.4.0", "rudder-sdk-python==2.1.9", "mixpanel==5.4.1",
	"amplitude-analytics==1.3.0", "snowplow-tracker==1.1.0",
}

func installPython(ctx context.Context, dir string, latest bool) (versions string, err error) {
	if err := script(dir, "run.py"); err != nil {
		return "", err
	}
	packages := append([]string(nil), pythonClients...)
	if latest {
		for i, p := range packages {
			packages[i], _, _ = strings.Cut(p, "=")
		}
	}
	pip := []string{filepath.Join(dir, "bin", "python"), "-m", "pip", "--disable-pip-version-check"}
	if err := run(ctx, dir, []string{"python3", "-m", "venv", dir}); err != nil {
		return "", err
	}
	if err := run(ctx, dir, append(append(pip, "install", "--quiet", "--upgrade"), packages...)); err != nil {
		return "", err
	}
	out, err := exec.CommandContext(ctx, pip[0], append(pip[1:], "freeze")...).Output()
	for _, p := range pythonClients {
		name, _, _ := strings.Cut(p, "=")
		versions += regexp.MustCompile(`(?im)^`+name+`==.*`).FindString(string(out)) + " "
	}
	return versions, err
}

func installGo(ctx context.Context, dir string, _ bool) (versions string, err error) {
	if err := script(dir, "run.go"); err != nil {
		return "", err
	}
	_ = os.Remove(filepath.Join(dir, "go.mod")) // of an earlier run
	err = run(ctx, dir, []string{"go", "mod", "init", "clients"},
		[]string{"go", "get", "github.com/posthog/posthog-go@latest", "github.com/segmentio/analytics-go/v3@latest"},
		[]string{"go", "build", "-o", "run", "run.go"})
	if err != nil {
		return "", err
	}
	mod, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	return strings.Join(regexp.MustCompile(`\S*(posthog-go|analytics-go/v3) \S+`).FindAllString(string(mod), -1), " "), err
}

// javaClients are the tested versions.
var javaClients = []string{
	"com.segment.analytics.java:analytics:3.5.4", "com.rudderstack.sdk.java.analytics:analytics:3.1.2",
	"com.posthog:posthog-server:2.3.3", "com.mixpanel:mixpanel-java:1.6.1",
}

func installJava(ctx context.Context, dir string, latest bool) (versions string, err error) {
	if err := script(dir, "Run.java"); err != nil {
		return "", err
	}
	pom := `<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion><groupId>clients</groupId><artifactId>clients</artifactId><version>1</version><dependencies>`
	for _, c := range javaClients {
		part := strings.Split(c, ":")
		if latest {
			part[2] = "LATEST"
		}
		pom += fmt.Sprintf("<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version></dependency>", part[0], part[1], part[2])
	}
	if err := os.WriteFile(filepath.Join(dir, "pom.xml"), []byte(pom+"</dependencies></project>"), 0o644); err != nil {
		return "", err
	}
	lib := filepath.Join(dir, "lib")
	if err := os.RemoveAll(lib); err != nil {
		return "", err
	}
	err = run(ctx, dir, []string{"mvn", "-q", "-B", "-U", "dependency:copy-dependencies", "-DoutputDirectory=lib"},
		[]string{"javac", "-d", "classes", "-cp", filepath.Join("lib", "*"), "Run.java"})
	if err != nil {
		return "", err
	}
	jars, err := filepath.Glob(filepath.Join(lib, "*.jar"))
	for _, jar := range jars {
		if regexp.MustCompile(`^(analytics|posthog-server|mixpanel-java)-\d`).MatchString(filepath.Base(jar)) {
			versions += strings.TrimSuffix(filepath.Base(jar), ".jar") + " "
		}
	}
	return versions, err
}
