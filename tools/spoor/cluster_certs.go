package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"spoor/cluster/transport"
	"spoor/internal/certs"
)

type certsCmd struct {
	Nodes   []string    `arg:"" help:"Names of the nodes. Add the names and addresses at which clients reach a node to use its certificate for HTTPS, too: n1=db1.example,10.0.0.1." name:"node[=host,...]" sep:"none"`
	Dir     string      `help:"Directory for the files." default:"./certs" type:"path" placeholder:"DIR"`
	Valid   dayDuration `help:"How long the certificates of nodes are valid." default:"365d" placeholder:"TIME"`
	ValidCA dayDuration `help:"How long the authority is valid, if it is created." default:"3650d" name:"valid-ca" placeholder:"TIME"`
}

// Help implements kong.HelpProvider.
func (certsCmd) Help() string {
	return examples("Creates a private authority and a certificate for each node. If the directory has an authority, it is used again, so this also adds a node, or renews its certificate. Keep ca.key in a safe place: whoever has it can read all data.",
		"spoor cluster certs n1 n2 n3",
		"spoor cluster certs n2                          # renew one",
		"spoor cluster certs n1=db1.example n2=db2.example n3=db3.example")
}

// Run implements the command.
func (x *certsCmd) Run(env *environment) error {
	if x.Valid <= 0 || x.ValidCA <= 0 {
		return usageError{errors.New("--valid and --valid-ca must be positive")}
	}
	hosts := make([][]string, len(x.Nodes))
	for i, node := range x.Nodes {
		name, list, hasHosts := strings.Cut(node, "=")
		if err := transport.CheckNodeID(name); err != nil {
			return usageError{err}
		}
		if name == "ca" {
			return usageError{errors.New(`a node cannot be named "ca" here: its files would replace those of the authority`)}
		}
		x.Nodes[i] = name
		if hasHosts {
			hosts[i] = strings.Split(list, ",")
		}
	}
	renewed := 0
	authority, created, err := certs.OpenAuthority(x.Dir, time.Duration(x.ValidCA))
	if err != nil {
		return err
	}
	if created {
		env.printf("Created an authority: %s\n", filepath.Join(x.Dir, "ca.pem"))
	}
	for i, node := range x.Nodes {
		_, err := os.Stat(filepath.Join(x.Dir, node+".pem"))
		verb := "Created"
		if !errors.Is(err, fs.ErrNotExist) {
			verb = "Renewed"
			renewed++
		}
		cert, err := authority.Issue(x.Dir, node, hosts[i], time.Duration(x.Valid))
		if err != nil {
			return err
		}
		env.printf("%s the certificate of %s, valid until %s: %s\n", verb, node,
			cert.NotAfter.Format(time.DateOnly), filepath.Join(x.Dir, node+".pem"))
	}
	steps := certsCreated
	if renewed == len(x.Nodes) {
		steps = certsRenewed
	}
	return env.printf("%s", strings.ReplaceAll(steps, "NODE", x.Nodes[0]))
}

const (
	certsCreated = `
Next:
  1. Copy ca.pem, NODE.pem and NODE.key to the machine of NODE, and those of the others to theirs. The user who runs Spoor
     must be able to read them. Keep ca.key off these machines: whoever has it can read all data.
  2. Start each node with its files:
     spoor serve --node-id NODE --raft HOST:7490 --peer-cert NODE.pem --peer-key NODE.key --peer-ca ca.pem ...
`
	certsRenewed = `
Next: replace NODE.key and NODE.pem on the machine of NODE. It uses them within 10 seconds, without a restart.
`
)
