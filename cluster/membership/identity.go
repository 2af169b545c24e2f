package membership

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"spoor/internal/frame"
	"spoor/internal/vfs"
)

// IdentityFile identifies the owner of a data directory:
//
//	8 hex digits: CRC32C of what follows | space | JSON {"version","id","disk"}
//
// disk is random. It distinguishes a node from one with the same name and an empty disk, which
// would have forgotten its votes. Backups do not contain the file.
const IdentityFile = "node"

const (
	identityVersion = 1
	diskBytes       = 16
	diskDigits      = 2 * diskBytes
)

type identity struct {
	Version int    `json:"version"`
	ID      string `json:"id"`
	Disk    string `json:"disk"`
}

// OpenIdentity returns the disk id of a data directory and checks that it belongs to the node. It
// writes the file if it is missing.
func OpenIdentity(fsys vfs.FS, dir, id string, random io.Reader) (disk string, err error) {
	path := filepath.Join(dir, IdentityFile)
	b, err := vfs.ReadFile(fsys, path)
	if errors.Is(err, fs.ErrNotExist) {
		return makeIdentity(fsys, dir, id, random)
	}
	if err != nil {
		return "", fmt.Errorf("read owner of the data directory: %w", err)
	}
	i, err := parseIdentity(b)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", path, err)
	}
	if i.ID != id {
		return "", fmt.Errorf("the data in %s belongs to node %s, not %s; give each node its own directory", dir, i.ID,
			id)
	}
	return i.Disk, nil
}

func parseIdentity(b []byte) (i identity, err error) {
	body, ok := frame.UnwrapLine(b)
	if !ok {
		return i, errors.New("it is corrupt; if the rest of the directory is intact, delete the file")
	}
	if err := json.Unmarshal(body, &i); err != nil {
		return i, err
	}
	if i.Version != identityVersion {
		return i, fmt.Errorf("unsupported version %d, this program reads version %d", i.Version, identityVersion)
	}
	return i, nil
}

func makeIdentity(fsys vfs.FS, dir, id string, random io.Reader) (string, error) {
	disk := make([]byte, diskBytes)
	if _, err := io.ReadFull(random, disk); err != nil {
		return "", fmt.Errorf("name a disk: %w", err)
	}
	i := identity{Version: identityVersion, ID: id, Disk: hex.EncodeToString(disk)}
	body, err := json.Marshal(i)
	if err != nil {
		return "", err
	}
	body = append(body, '\n')
	if err = fsys.MkdirAll(dir); err == nil {
		err = vfs.WriteFileAtomic(fsys, filepath.Join(dir, IdentityFile), frame.WrapLine(body))
	}
	if err != nil {
		return "", fmt.Errorf("write owner of the data directory: %w", err)
	}
	return i.Disk, nil
}
