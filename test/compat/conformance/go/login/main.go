// Command login is the franz-go or sarama client of test/compat/security/clients/run.sh, which describes
// its input. It is here because this module has both libraries.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

type testCase struct {
	topic, address, certificate, mechanism, user, secret string
	seconds                                              int
}

func main() {
	client := map[string]func(testCase, *tls.Config) (string, error){"franz-go": withFranz, "sarama": withSarama}[os.Args[1]]
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var c testCase
		if _, err := fmt.Sscan(lines.Text(), &c.topic, &c.address, &c.certificate, &c.mechanism, &c.user, &c.secret, &c.seconds); err != nil {
			panic(err)
		}
		if value, err := client(c, c.tls()); err != nil || value != c.topic {
			fmt.Println(c.topic, "failed", strings.ReplaceAll(fmt.Sprint(err), "\n", " "))
		} else {
			fmt.Println(c.topic, "ok")
		}
	}
}

func (c testCase) tls() *tls.Config {
	if c.certificate == "-" {
		return nil
	}
	ca, err := os.ReadFile(filepath.Join(os.Getenv("PKI"), "ca.crt"))
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if err != nil || !config.RootCAs.AppendCertsFromPEM(ca) {
		panic(fmt.Sprint("no authority: ", err))
	}
	if c.certificate != "ca" {
		file := filepath.Join(os.Getenv("PKI"), c.certificate+".pem")
		pair, err := tls.LoadX509KeyPair(file, file)
		if err != nil {
			panic(err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config
}

func (c testCase) token() (string, error) {
	req, err := http.NewRequest(http.MethodPost, os.Getenv("TOKEN_URL"), strings.NewReader("grant_type=client_credentials"))
	if err != nil {
		return "", err
	}
	req.SetBasicAuth(c.user, c.secret)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	var body struct {
		Token string `json:"access_token"`
	}
	err = json.NewDecoder(resp.Body).Decode(&body)
	return body.Token, err
}

// repeat calls write for c.seconds, and at least once.
func (c testCase) repeat(write func() error) error {
	for end := time.Now().Add(time.Duration(c.seconds) * time.Second); ; time.Sleep(20 * time.Millisecond) {
		if err := write(); err != nil || time.Now().After(end) {
			return err
		}
	}
}

func (c testCase) sasl() sasl.Mechanism {
	switch c.mechanism {
	case "PLAIN":
		return plain.Auth{User: c.user, Pass: c.secret}.AsMechanism()
	case "SCRAM-SHA-256":
		return scram.Auth{User: c.user, Pass: c.secret}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: c.user, Pass: c.secret}.AsSha512Mechanism()
	}
	return oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		token, err := c.token()
		return oauth.Auth{Token: token}, err
	})
}

func withFranz(c testCase, secure *tls.Config) (string, error) {
	opts := []kgo.Opt{kgo.SeedBrokers(c.address), kgo.DialTLSConfig(secure), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic(c.topic), kgo.MetadataMinAge(100 * time.Millisecond)}
	if c.mechanism != "-" {
		opts = append(opts, kgo.SASL(c.sasl()))
	}
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return "", err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := cl.Ping(ctx); err != nil {
		return "", err
	}
	if err := c.repeat(func() error { return cl.ProduceSync(ctx, kgo.StringRecord(c.topic)).FirstErr() }); err != nil {
		return "", err
	}
	cl.AddConsumeTopics(c.topic)
	fetches := cl.PollRecords(ctx, 1)
	if err := fetches.Err(); err != nil {
		return "", err
	}
	return string(fetches.Records()[0].Value), nil
}
