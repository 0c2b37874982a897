package schedule

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"github.com/keysteward/keysteward/node/textfile"
)

// readCredentials reads a profile of a shared credentials file. It parses the file itself, because
// minio-go reads only UTF-8 and quotes invalid lines in its errors. Only profiles that have no keys
// or have a credential_process are passed to minio-go.
func readCredentials(path, profile string) (credentials.Value, error) {
	text, err := textfile.ReadUpTo(path, textfile.MaxDocument)
	if err != nil {
		return credentials.Value{}, err
	}
	defer clear(text)
	decoded, decodeErr := textfile.Document(text)
	defer clear(decoded)
	// If decoding fails, parse the raw bytes, because perhaps only a comment is in a legacy code
	// page.
	if decodeErr == nil {
		text = decoded
	}
	file, err := ini.Load(text)
	if err != nil {
		return credentials.Value{}, cmp.Or(decodeErr, errors.New("invalid line: expected [PROFILE] or NAME = VALUE"))
	}
	profile = cmp.Or(profile, os.Getenv("AWS_PROFILE"), "default")
	section, err := file.GetSection(profile)
	if err != nil {
		section, err = file.GetSection("profile " + profile)
	}
	if err != nil {
		return credentials.Value{}, cmp.Or(decodeErr, fmt.Errorf("section [%s] does not exist", profile))
	}
	value := credentials.Value{
		AccessKeyID:     section.Key("aws_access_key_id").String(),
		SecretAccessKey: section.Key("aws_secret_access_key").String(),
		SessionToken:    section.Key("aws_session_token").String(),
		SignerType:      credentials.SignatureV4,
	}
	if value.AccessKeyID != "" && value.SecretAccessKey != "" && !section.HasKey("credential_process") {
		return value, nil
	}
	if _, err := ini.Load(path); err != nil {
		return credentials.Value{}, fmt.Errorf(
			"section [%s]: set aws_access_key_id and aws_secret_access_key, or save the file as UTF-8",
			profile)
	}
	return (&credentials.FileAWSCredentials{Filename: path, Profile: profile}).RetrieveWithCredContext(nil)
}
