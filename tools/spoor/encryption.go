package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"spoor/cluster/datadir"
	"spoor/internal/encrypted"
	"spoor/internal/vfs"
)

// encryptionFlags say where the key of an encrypted data directory is.
type encryptionFlags struct {
	EncryptionKey         string `help:"Encrypt the data directory and its backups with this key: 32 random bytes in Base64." env:"SPOOR_ENCRYPTION_KEY" placeholder:"KEY"`
	EncryptionKeyFile     string `help:"Read the encryption key from this file." env:"SPOOR_ENCRYPTION_KEY_FILE" type:"path" placeholder:"FILE"`
	EncryptionVault       string `help:"Keep the encryption key in HashiCorp Vault or OpenBao: URL of a key of the Transit engine, such as https://vault.example:8200/v1/transit/keys/spoor." env:"SPOOR_ENCRYPTION_VAULT" placeholder:"URL"`
	EncryptionVaultToken  string `help:"Token for Vault. It needs to encrypt and decrypt with this key." env:"SPOOR_ENCRYPTION_VAULT_TOKEN,VAULT_TOKEN" placeholder:"TOKEN"`
	EncryptionKMS         string `name:"encryption-kms" help:"Keep the encryption key in AWS KMS or Google Cloud KMS: the ARN or resource ID of a symmetric key." env:"SPOOR_ENCRYPTION_KMS" placeholder:"KEY"`
	EncryptionKMSEndpoint string `name:"encryption-kms-endpoint" help:"Address of the KMS, if it is not the public one of the provider." env:"SPOOR_ENCRYPTION_KMS_ENDPOINT" placeholder:"URL"`
}

func (f *encryptionFlags) master() (encrypted.Master, error) {
	return encrypted.Source{
		Key: f.EncryptionKey, File: f.EncryptionKeyFile, Vault: f.EncryptionVault, VaultToken: f.EncryptionVaultToken,
		KMS: f.EncryptionKMS, KMSEndpoint: f.EncryptionKMSEndpoint,
	}.Master()
}

// open returns the file system for an existing data directory or backup.
func (f *encryptionFlags) open(ctx context.Context, dir string) (vfs.FS, error) {
	master, err := f.master()
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(dir); err != nil {
		return vfs.OS(), nil // the command says what is wrong
	}
	return datadir.OpenBackup(ctx, dir, "", master)
}

// backupKeysFlag says where the keys of a backup are that the server keeps apart.
type backupKeysFlag struct {
	BackupKeys string `help:"File with the keys of the backup, if the server keeps them apart with --backup-keys." type:"path" placeholder:"FILE"`
}

// openBackup returns the file system for a data directory or a backup.
func (f *backupKeysFlag) openBackup(ctx context.Context, dir string, e *encryptionFlags) (vfs.FS, error) {
	if f.BackupKeys == "" {
		return e.open(ctx, dir)
	}
	master, err := e.master()
	if err != nil {
		return nil, err
	}
	return datadir.OpenBackup(ctx, dir, f.BackupKeys, master)
}

// encryptionCmd groups the commands for encryption at rest.
type encryptionCmd struct {
	Key    encryptionKeyCmd    `cmd:"" help:"Print a new random key."`
	Rotate encryptionRotateCmd `cmd:"" help:"Use a new key for the files that are written from now on."`
}

type encryptionKeyCmd struct{}

// Run implements the command.
func (encryptionKeyCmd) Run(env *environment) error {
	return env.printf("%s\n", encrypted.NewKey())
}

type encryptionRotateCmd struct {
	Data            string `help:"Data directory." required:"" type:"path" placeholder:"DIR"`
	encryptionFlags `embed:""`
	NewKey          string `help:"Replace the encryption key by this one, too." placeholder:"KEY"`
	NewKeyFile      string `help:"Read the new encryption key from this file." type:"path" placeholder:"FILE"`
	NewVault        string `help:"Move the encryption key to this key of Vault." placeholder:"URL"`
	NewKMS          string `name:"new-kms" help:"Move the encryption key to this key of AWS KMS or Google Cloud KMS." placeholder:"KEY"`
}

// Help implements kong.HelpProvider.
func (encryptionRotateCmd) Help() string {
	return examples("Files are encrypted with data keys, which the encryption key protects. This command adds a data key. It takes effect when the server starts again. Files from before keep their key until they are merged or replaced.",
		"spoor encryption rotate --data ./data --encryption-key-file old.key --new-key-file new.key")
}

// Run implements the command.
func (x *encryptionRotateCmd) Run(ctx context.Context, env *environment) error {
	old, err := x.master()
	if err != nil {
		return err
	}
	if old == nil {
		return usageError{errors.New("name the present key with --encryption-key, --encryption-key-file, --encryption-vault or --encryption-kms")}
	}
	isEncrypted, err := encrypted.IsEncrypted(vfs.OS(), x.Data)
	if err != nil {
		return err
	}
	if !isEncrypted {
		return fmt.Errorf("%s is not encrypted; start the server with the key to encrypt it", x.Data)
	}
	next, err := encrypted.Source{
		Key: x.NewKey, File: x.NewKeyFile, Vault: x.NewVault, VaultToken: x.EncryptionVaultToken,
		KMS: x.NewKMS, KMSEndpoint: x.EncryptionKMSEndpoint,
	}.Master()
	if err != nil {
		return err
	}
	if next == nil {
		next = old
	}
	if err := datadir.RotateKeys(ctx, x.Data, old, next); err != nil {
		return err
	}
	return env.printf("Added a data key, protected by %s. Restart the server with that key.\n", next.Name())
}
