package docstore

import "io"

// Secrets declares the random keys that all nodes of a server share, such as those for keyed hashes and signatures.
var Secrets = Spec[[]byte]{
	Kind: "secret", Noun: "secret", Limits: Limits{Documents: 100, Bytes: 1 << 10}, NoReferences: true, NoPersonalData: true,
	Rebuild: RebuildSecrets,
	Withhold: func(name string, _ *[]byte) (*[]byte, string) {
		return nil, "gets a new value, so new hashes and signatures do not match those of the lost server"
	},
}

// Random returns a function for Collection.GetOrCreate that reads a secret of n bytes.
func Random(from io.Reader, n int) func() ([]byte, error) {
	return func() ([]byte, error) {
		secret := make([]byte, n)
		_, err := io.ReadFull(from, secret)
		return secret, err
	}
}
