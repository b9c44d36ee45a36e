package s3client

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

// A profile has the settings of one profile in ~/.aws/config and ~/.aws/credentials.
type profile map[string]string

// loadProfile returns nil if neither file has the profile.
func loadProfile(name string) (p profile, _ error) {
	home, _ := os.UserHomeDir() // without one, only the variables name files
	for _, file := range []struct{ variable, base string }{{"AWS_CONFIG_FILE", "config"}, {"AWS_SHARED_CREDENTIALS_FILE", "credentials"}} {
		path := os.Getenv(file.variable)
		if path == "" && home != "" {
			path = filepath.Join(home, ".aws", file.base)
		}
		content, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) && os.Getenv(file.variable)+os.Getenv("AWS_PROFILE") == "" {
			continue // a service often runs with another user's home directory
		} else if err != nil {
			return nil, err
		}
		parsed, err := ini.Load(content)
		if err != nil { // which can quote a secret
			return nil, fmt.Errorf("%s is not a valid file of profiles", path)
		}
		title := name
		if file.base == "config" && (name != "default" || parsed.HasSection("profile default")) {
			title = "profile " + name
		}
		if section, err := parsed.GetSection(title); err == nil {
			merged := profile{}
			maps.Copy(merged, p)
			maps.Copy(merged, section.KeysHash())
			p = merged
		}
	}
	return p, nil
}

// identifies reports whether a profile has more than settings such as the region.
func (p profile) identifies() bool {
	return cmp.Or(p["role_arn"], p["aws_access_key_id"], p["aws_secret_access_key"], p["credential_process"], p["sso_session"], p["sso_start_url"], p["sso_role_name"]) != ""
}

// profileSource returns nil if the process's profile names no identity.
func profileSource() (source, error) {
	name := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	switch p, err := loadProfile(name); {
	case err != nil:
		return nil, err
	case p == nil && name != "default":
		return nil, fmt.Errorf("AWS_PROFILE names the profile %q, which does not exist", name)
	case !p.identifies():
		return nil, nil
	}
	return func(cc *credentials.CredContext) (credentials.Value, error) { return fromProfile(cc, name, nil) }, nil
}

// fromProfile returns a profile's credentials. via has the profiles that it is the source of.
func fromProfile(cc *credentials.CredContext, name string, via []string) (value credentials.Value, _ error) {
	p, err := loadProfile(name)
	switch {
	case err != nil:
	case !p.identifies():
		err = errors.New("it has no credentials")
	// As in AWS's tools, the keys of a source profile take precedence over its role.
	case p["role_arn"] == "" || len(via) > 0 && p["aws_access_key_id"] != "":
		value, err = (&credentials.FileAWSCredentials{Profile: name}).RetrieveWithCredContext(cc)
	case slices.Contains(via, name):
		err = errors.New("source_profile leads back to it")
	default:
		value, err = p.assumeRole(cc, append(via, name))
	}
	if err != nil {
		return value, fmt.Errorf("profile %q: %w", name, err)
	}
	return value, nil
}

// assumeRole follows role_arn, which the library ignores.
func (p profile) assumeRole(cc *credentials.CredContext, via []string) (credentials.Value, error) {
	region := cmp.Or(os.Getenv("AWS_REGION"), p["region"], "us-east-1")
	endpoint := "https://sts." + region + ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		endpoint += ".cn"
	}
	endpoint = cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL"), endpoint)
	if file := p["web_identity_token_file"]; file != "" {
		role := credentials.STSWebIdentity{STSEndpoint: endpoint, RoleARN: p["role_arn"], GetWebIDTokenExpiry: func() (*credentials.WebIdentityToken, error) {
			token, err := os.ReadFile(file)
			return &credentials.WebIdentityToken{Token: string(token)}, err
		}}
		return role.RetrieveWithCredContext(cc)
	}
	base, err := p.baseCredentials(cc, via)
	if err != nil {
		return credentials.Value{}, err
	}
	seconds, _ := strconv.Atoi(p["duration_seconds"])
	role := credentials.STSAssumeRole{STSEndpoint: endpoint, Options: credentials.STSAssumeRoleOptions{
		AccessKey: base.AccessKeyID, SecretKey: base.SecretAccessKey, SessionToken: base.SessionToken, Location: region,
		RoleARN: p["role_arn"], RoleSessionName: cmp.Or(p["role_session_name"], "moldau"), ExternalID: p["external_id"], DurationSeconds: seconds,
	}}
	value, err := role.RetrieveWithCredContext(cc)
	if err != nil {
		return value, fmt.Errorf("assuming the role %s: %w", p["role_arn"], err)
	}
	return value, nil
}

// baseCredentials returns those with which a profile's role is assumed.
func (p profile) baseCredentials(cc *credentials.CredContext, via []string) (credentials.Value, error) {
	switch from := p["credential_source"]; {
	case p["mfa_serial"] != "":
		return credentials.Value{}, errors.New("a service cannot enter a code for mfa_serial; use a role without it")
	case p["source_profile"] != "":
		return fromProfile(cc, p["source_profile"], via)
	case from == "Environment":
		return fromEnvironment(cc)
	case from == "Ec2InstanceMetadata" || from == "EcsContainer":
		return fromRole(cc)
	}
	return credentials.Value{}, errors.New("role_arn needs source_profile, credential_source or web_identity_token_file")
}
