package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/blakesmith/ar"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/sassoftware/go-rpmutils"
	"github.com/stretchr/testify/require"
)

// installed is what both packages must contain.
var installed = []string{
	"/usr/bin/spoor",
	"/usr/lib/systemd/system/spoor.service",
	"/usr/lib/sysusers.d/spoor.conf",
	"/etc/spoor/spoor.yaml",
	"/usr/share/man/man1/spoor.1.gz",
	"/usr/share/man/man1/spoor-query.1.gz",
	"/usr/share/bash-completion/completions/spoor",
}

// TestRelease runs make release for this architecture and looks into what it gives.
func TestRelease(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the packages are for Linux")
	}
	dist := t.TempDir()
	build := exec.Command("make", "release", "PLATFORMS=linux/"+runtime.GOARCH, "DIST="+dist)
	build.Dir = filepath.Join("..", "..")
	output, err := build.CombinedOutput()
	require.NoError(t, err, "%s", output)

	t.Run("checksums", func(t *testing.T) {
		check := exec.Command("sha256sum", "--check", "--strict", "SHA256SUMS")
		check.Dir = dist
		output, err := check.CombinedOutput()
		require.NoError(t, err, "%s", output)
		require.Equal(t, 5, strings.Count(string(output), ": OK"), "%s", output)
	})
	t.Run("archive", func(t *testing.T) {
		names := map[string]bool{}
		for name := range untar(t, gunzip(t, open(t, dist, "*.tar.gz"))) {
			_, inside, _ := strings.Cut(name, "/")
			names[inside] = true
		}
		for _, name := range []string{"spoor", "README.md", "LICENSE", "man/spoor.1.gz", "completions/spoor.zsh"} {
			require.Contains(t, names, name)
		}
	})
	t.Run("modules", func(t *testing.T) {
		list, err := io.ReadAll(open(t, dist, "*.cdx.json"))
		require.NoError(t, err)
		require.Contains(t, string(list), "pkg:golang/github.com/valyala/fasthttp@")
	})
	t.Run("deb", func(t *testing.T) {
		members := ar.NewReader(open(t, dist, "*.deb"))
		for {
			member, err := members.Next()
			require.NoError(t, err, "no data.tar.gz")
			if strings.TrimSuffix(member.Name, "/") == "data.tar.gz" {
				break
			}
		}
		files := untar(t, gunzip(t, members))
		for _, name := range installed {
			require.Contains(t, files, strings.TrimPrefix(name, "/"))
		}
		page := gunzip(t, bytes.NewReader(files["usr/share/man/man1/spoor.1.gz"].content))
		text, err := io.ReadAll(page)
		require.NoError(t, err)
		require.Contains(t, string(text), ".SH NAME\nspoor")
	})
	t.Run("rpm", func(t *testing.T) {
		header, err := rpmutils.ReadHeader(open(t, dist, "*.rpm"))
		require.NoError(t, err)
		files, err := header.GetFiles()
		require.NoError(t, err)
		var names []string
		for _, file := range files {
			names = append(names, file.Name())
		}
		require.Subset(t, names, installed)
	})
	t.Run("image", func(t *testing.T) { testImageStarts(t, filepath.Join(dist, "build", "image")) })
	t.Run("podman", func(t *testing.T) { testContainerKeepsEvents(t, open(t, dist, "*_image.tar")) })
}

// testImageStarts runs the command of the image as its user, with its files as the root directory.
func testImageStarts(t *testing.T, directory string) {
	if os.Geteuid() != 0 {
		t.Skip("chroot needs root")
	}
	image := imageOfThisMachine(t, directory)
	root := t.TempDir()
	require.NoError(t, os.Chmod(root, 0o755))
	extracted := mutate.Extract(image)
	defer extracted.Close()
	for name, f := range untar(t, extracted) {
		target := filepath.Join(root, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(target), 0o755))
		if f.isDirectory {
			require.NoError(t, os.MkdirAll(target, 0o755))
		} else {
			require.NoError(t, os.WriteFile(target, f.content, 0o644))
		}
		require.NoError(t, os.Chown(target, f.header.Uid, f.header.Gid))
		require.NoError(t, os.Chmod(target, f.header.FileInfo().Mode()))
	}

	config, err := image.ConfigFile()
	require.NoError(t, err)
	var user, group uint32
	_, err = fmt.Sscanf(config.Config.User, "%d:%d", &user, &group)
	require.NoError(t, err)
	require.NotZero(t, user)
	address := freeAddress(t)
	command := append(config.Config.Entrypoint, config.Config.Cmd...)
	for i, argument := range command {
		if argument == ":7480" { // may be taken on this machine
			command[i] = address
		}
	}
	var log bytes.Buffer
	server := &exec.Cmd{
		Path: command[0], Args: command, Dir: config.Config.WorkingDir, Env: config.Config.Env, Stderr: &log,
		SysProcAttr: &syscall.SysProcAttr{Chroot: root, Credential: &syscall.Credential{Uid: user, Gid: group}},
	}
	require.NoError(t, server.Start())
	ended := make(chan error, 1)
	go func() { ended <- server.Wait() }()

	ready := waitFor200("http://"+address+"/readyz", ended)
	_ = server.Process.Signal(syscall.SIGTERM)
	if ready == nil {
		ready = <-ended
	}
	require.NoError(t, ready, "%s", &log)
	require.DirExists(t, filepath.Join(root, "data"))
	stored, err := os.ReadDir(filepath.Join(root, "data"))
	require.NoError(t, err)
	require.NotEmpty(t, stored)
}

// testContainerKeepsEvents runs the image as the guide says, kills it, and starts another container with the same volume.
func testContainerKeepsEvents(t *testing.T, image io.Reader) {
	if _, err := exec.LookPath("podman"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs Podman and root")
	}
	storage, err := os.MkdirTemp("", "podman") // Podman refuses long paths
	require.NoError(t, err)
	defer os.RemoveAll(storage)
	command := func(args ...string) *exec.Cmd {
		own := []string{"--root", storage + "/root", "--runroot", storage + "/run", "--storage-driver", "vfs"}
		return exec.Command("podman", append(own, args...)...)
	}
	podman := func(input io.Reader, args ...string) string {
		var problems bytes.Buffer
		cmd := command(args...)
		cmd.Stdin, cmd.Stderr = input, &problems
		output, err := cmd.Output()
		require.NoError(t, err, "podman %s: %s", args, &problems)
		return strings.TrimSpace(string(output))
	}
	defer func() { _ = command("rm", "--all", "--force").Run() }()
	podman(image, "load")
	name := podman(nil, "images", "--format", "{{.Repository}}:{{.Tag}}")

	// The network of the host and low limits work on machines that are containers themselves, too.
	address := freeAddress(t)
	start := func() (container string) {
		container = podman(nil, "run", "--detach", "--read-only", "--cap-drop", "all", "--volume", "spoor:/data",
			"--network", "host", "--ulimit", "nofile=4096", "--ulimit", "nproc=4096",
			name, "serve", "--data", "/data", "--listen", address)
		require.NoError(t, waitFor200("http://"+address+"/readyz", nil), podman(nil, "logs", container))
		return container
	}
	send := func() string {
		response, err := http.Post("http://"+address+"/api/events", "application/json",
			strings.NewReader(`{"eventId":"e1","eventName":"view","userId":"ada"}`))
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return string(body)
	}
	first := start()
	require.Contains(t, send(), `"accepted":1`)
	podman(nil, "kill", first)
	podman(nil, "wait", first)

	second := start()
	require.Contains(t, send(), `"duplicates":1`)
	podman(nil, "stop", "--time", "30", second)
	require.Equal(t, "0", podman(nil, "wait", second), "the exit code")
}

func imageOfThisMachine(t *testing.T, directory string) v1.Image {
	t.Helper()
	outer, err := layout.ImageIndexFromPath(directory)
	require.NoError(t, err)
	manifest, err := outer.IndexManifest()
	require.NoError(t, err)
	require.Len(t, manifest.Manifests, 1)
	platforms, err := outer.ImageIndex(manifest.Manifests[0].Digest)
	require.NoError(t, err)
	manifest, err = platforms.IndexManifest()
	require.NoError(t, err)
	for _, described := range manifest.Manifests {
		if described.Platform.Architecture == runtime.GOARCH {
			image, err := platforms.Image(described.Digest)
			require.NoError(t, err)
			return image
		}
	}
	t.Fatal("no image for", runtime.GOARCH)
	return nil
}

func freeAddress(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	return listener.Addr().String()
}

// waitFor200 waits until a page can be read, or until the server has ended.
func waitFor200(url string, ended <-chan error) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for {
		response, err := http.Get(url)
		if err == nil {
			_ = response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return nil
			}
		}
		select {
		case err := <-ended:
			return errors.Join(errors.New("the server ended"), err)
		case <-ctx.Done():
			return errors.New("the server is not ready after a minute")
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func open(t *testing.T, dist, pattern string) io.Reader {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dist, pattern))
	require.NoError(t, err)
	require.Len(t, found, 1, pattern)
	f, err := os.Open(found[0])
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func gunzip(t *testing.T, r io.Reader) io.Reader {
	t.Helper()
	unpacked, err := gzip.NewReader(r)
	require.NoError(t, err)
	return unpacked
}

type unpackedFile struct {
	header      *tar.Header
	isDirectory bool
	content     []byte
}

// untar returns the files by their clean names.
func untar(t *testing.T, r io.Reader) map[string]unpackedFile {
	t.Helper()
	files := map[string]unpackedFile{}
	for archive := tar.NewReader(r); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		require.NoError(t, err)
		content, err := io.ReadAll(archive)
		require.NoError(t, err)
		files[path.Clean(header.Name)] = unpackedFile{header, header.Typeflag == tar.TypeDir, content}
	}
}

func TestPackageVersion(t *testing.T) {
	require.Equal(t, "0.2.0", packageVersion("v0.2.0"))
	require.Equal(t, "0.2.0-3-g0123abc", packageVersion("v0.2.0-3-g0123abc"))
	require.Equal(t, "0.0.0-dev.4e82b66", packageVersion("4e82b66"))
}
